package control

import (
	"context"
	"slices"
	"testing"
)

func (f *fake) Pinned(context.Context) ([]string, error) { return f.pins, f.err }

func (f *fake) Pin(_ context.Context, paths []string) (int, error) {
	f.pins = append(f.pins, paths...)
	return len(paths), f.err
}

func (f *fake) Unpin(_ context.Context, paths []string) (int, error) {
	before := len(f.pins)
	f.pins = slices.DeleteFunc(f.pins, func(p string) bool { return slices.Contains(paths, p) })
	return before - len(f.pins), f.err
}

func TestPins(t *testing.T) {
	c := start(t, socketName(t), &fake{})
	if n, err := Pin(t.Context(), c, []string{"a", "b/c"}); n != 2 || err != nil {
		t.Errorf("pin: got %d, %v, want 2", n, err)
	}
	if n, err := Unpin(t.Context(), c, []string{"a", "x"}); n != 1 || err != nil {
		t.Errorf("unpin: got %d, %v, want 1", n, err)
	}
	if paths, err := ListPins(t.Context(), c); !slices.Equal(paths, []string{"b/c"}) || err != nil {
		t.Errorf("got %q, %v, want b/c", paths, err)
	}
}
