package node

import (
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	"resonate/control"
)

// TestSeveralByCompareAndSwap has three move one at a time from one file to another, each through its own machine: none
// is lost, and all have the same sum.
func TestSeveralByCompareAndSwap(t *testing.T) {
	t.Parallel()
	ms := trio(t)
	const each = 4
	start := []control.FileChange{
		{FilePut: control.FilePut{Path: "from", Absent: true}, Content: []byte("100")}, {FilePut: control.FilePut{Path: "to/all", Absent: true}, Content: []byte("0")},
	}
	if _, err := ms[0].Files().PutAll(t.Context(), start, 20*time.Second, func() {}); err != nil {
		t.Fatal(err)
	}
	take := func(m *machine) error {
		a, from, err := m.get("from")
		b, to, errTo := m.get("to/all")
		if err = errors.Join(err, errTo); err != nil {
			return err
		}
		had, _ := strconv.Atoi(a)
		got, _ := strconv.Atoi(b)
		_, err = m.Files().PutAll(t.Context(), []control.FileChange{
			{FilePut: control.FilePut{Path: "from", Match: []string{from.Hash}}, Content: []byte(strconv.Itoa(had - 1))},
			{FilePut: control.FilePut{Path: "to/all", Match: []string{to.Hash}}, Content: []byte(strconv.Itoa(got + 1))},
		}, 20*time.Second, func() {})
		return err
	}
	var wg sync.WaitGroup
	for _, m := range ms {
		wg.Go(func() {
			for done := 0; done < each && !t.Failed(); {
				var changed *control.ChangedError
				switch err := take(m); {
				case err == nil:
					done++
				case !errors.As(err, &changed):
					t.Errorf("through %s: %v", m.name, err)
				}
			}
		})
	}
	wg.Wait()
	for _, m := range ms {
		m.comes("from", strconv.Itoa(100-len(ms)*each))
		m.comes("to/all", strconv.Itoa(len(ms)*each))
	}
	settled(t, ms...)
}
