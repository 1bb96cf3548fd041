package runner

import (
	"errors"
	"strings"
	"testing"

	"resonate/internal/daemon/config"
)

// A setting that cannot be applied is reported, and tried again at the next reload.
func TestSettingThatCannotBeApplied(t *testing.T) {
	r := newReloader(&process{Folder: &Folder{Settings: config.New()}}, nil, nil, nil)
	refuse, calls := true, 0
	r.setters = map[string]func(*config.Settings) error{"hold": func(*config.Settings) error {
		if calls++; refuse {
			return errors.New("not now")
		}
		return nil
	}}
	next := config.New()
	if err := next.Flags.Set("hold", "1/1%"); err != nil {
		t.Fatal(err)
	}
	if applied, later, err := r.apply(next); err == nil || !strings.Contains(err.Error(), "set hold to 1/1%: not now") || len(applied)+len(later) > 0 {
		t.Errorf("got %v, %v, %v, want the error", applied, later, err)
	}
	refuse = false
	if applied, _, err := r.apply(next); err != nil || len(applied) != 1 {
		t.Errorf("the next time: got %v, %v, want it applied", applied, err)
	}
	if applied, _, err := r.apply(next); err != nil || len(applied) != 0 || calls != 2 {
		t.Errorf("once more: got %v, %v, and %d calls in all, want nothing done", applied, err, calls)
	}
}
