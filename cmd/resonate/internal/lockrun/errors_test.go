package lockrun

import (
	"context"
	"errors"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/ui/failure"
)

// withOutdated is a daemon that refuses these members for their age.
type withOutdated []string

func (withOutdated) Status(context.Context) (control.Status, error) { return control.Status{}, nil }

func (names withOutdated) Quorum(context.Context) (control.Quorum, error) {
	return control.Quorum{Outdated: names}, nil
}

func TestOutdatedVoterIsNotCalledLost(t *testing.T) {
	cause := Explain(control.Resource{Name: "job"}, control.ErrNoMajority)
	if got := failure.Advice(ExplainNoMajority(t.Context(), withOutdated{}, cause)); got != noMajorityRemedy {
		t.Errorf("without old members: got %q, want %q", got, noMajorityRemedy)
	}
	err := ExplainNoMajority(t.Context(), withOutdated{"laptop:docs"}, cause)
	got := err.Error() + "; " + failure.Advice(err)
	if !errors.Is(err, control.ErrNoMajority) || !strings.Contains(got, "upgrade resonate on laptop:docs") || strings.Contains(got, "take-over") {
		t.Errorf("got %q, want only the advice to upgrade", got)
	}
}
