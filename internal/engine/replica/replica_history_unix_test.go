//go:build unix

package replica

import (
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
)

func TestRestoreWholeDirectory(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("語", 85)
	for name, inside := range map[string]tree{
		"file by file": {long: "long", "e/": ""},
		"as one":       {long: "long", "e/": "", "sub/" + long + "/f": "deep", "l": "-> " + long, "\xff\xfe": "bytes"},
	} {
		for _, own := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				base, dir := tree{}, "top/"+long
				for p, content := range inside {
					base[dir+"/"+p] = content
				}
				a, b, _ := sharing(t, base)
				if err := errors.Join(os.Chmod(a.path(dir), 0o700), a.wait("", maxWait)); err != nil {
					t.Fatal(err)
				}
				a.takeOut(dir)
				holds(t, tree{"top/": ""}, a, b)
				n := map[bool]*node{true: a, false: b}[own]
				n.restores("top", time.Time{})
				holds(t, base, a, b)
				if info, err := os.Stat(n.path(dir)); err != nil || info.Mode().Perm() != 0o700 {
					t.Errorf("mode of the directory: got %v, %v, want 0700", info.Mode(), err)
				}
			})
		}
	}
}

func TestRestoreADifferenceFromAPeer(t *testing.T) {
	level.E2E(t)
	needsLinux(t, "leases")
	t.Parallel()
	data := make([]byte, longFile+1<<20)
	rand.NewChaCha8([32]byte{}).Read(data[:longFile]) // it ends with a hole
	first := tree{"f": string(data)}
	a, b, _ := sharing(t, first)
	then := time.Now()
	for i := range 2 {
		data[i]++
		a.write("f", string(data))
		holds(t, tree{"f": string(data)}, a, b)
	}
	if _, err := b.replica().history.Thin(t.Context(), time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if kept, _ := b.replica().History(t.Context(), "f"); len(kept) != 2 || !strings.HasSuffix(kept[1].File, "D") {
		t.Fatalf("history: got %+v, want a difference", kept)
	}
	a.restores("f", then)
	holds(t, first, a, b)
}
