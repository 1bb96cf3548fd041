package patterns

import (
	"context"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder"
)

// Unusable returns the problems of the rule files that cannot be used, in the folder of a list.
func Unusable(ctx context.Context, list List) (problems []control.Problem, err error) {
	switch list := list.(type) {
	case *control.Client:
		st, err := list.Status(ctx)
		return slices.DeleteFunc(st.Problems, func(p control.Problem) bool { return !strings.HasPrefix(p.Cause, folder.UnusableRules) }), err
	case Stopped:
		_, err = list.read(func(rules *folder.Rules) (int, error) {
			problems = rules.FindInvalid()
			return 0, nil
		})
	}
	return problems, err
}
