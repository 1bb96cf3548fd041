// Package humanize formats sizes and ages for people.
package humanize

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Bytes formats a size, such as "3.4 MiB".
func Bytes(n int64) string {
	if n < 1<<10 {
		return fmt.Sprintf("%d B", n)
	}
	v, unit := float64(n)/(1<<10), 0
	for names := 5; v >= 1023.95 && unit < names; unit++ {
		v /= 1 << 10
	}
	s := strconv.FormatFloat(v, 'f', 1, 64)
	return strings.TrimSuffix(s, ".0") + " " + [...]string{"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}[unit]
}

// BytesUp is Bytes, rounded up: for an amount of which less would not do.
func BytesUp(n int64) string {
	unit := 1.0
	for float64(n) >= unit*(1<<10) {
		unit *= 1 << 10
	}
	if unit == 1 {
		return Bytes(n)
	}
	return Bytes(int64(math.Ceil(float64(n)*10/unit) * unit / 10))
}

// Ago formats an age roughly, such as "2 days ago".
func Ago(d time.Duration) string {
	switch {
	case d < time.Minute:
		return "less than a minute ago"
	case d < 2*time.Minute:
		return "a minute ago"
	case d < 2*time.Hour:
		return fmt.Sprintf("%d minutes ago", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d hours ago", d/time.Hour)
	}
	return fmt.Sprintf("%d days ago", d/(24*time.Hour))
}
