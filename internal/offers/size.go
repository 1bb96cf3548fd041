package offers

import "context"

// A Size is that of a folder to which a machine is invited. It is zero if unknown.
type Size struct {
	Files int   `json:"files,omitempty"`
	Bytes int64 `json:"bytes,omitempty"`
}

type sizeKey struct{}

// WithSizeReport returns a context under which a join calls report, before it asks or changes anything. here is the
// size of the joining folder.
func WithSizeReport(ctx context.Context, report func(dir string, here, there Size)) context.Context {
	return context.WithValue(ctx, sizeKey{}, report)
}

// ReportSize calls the function of WithSizeReport, if there is one.
func ReportSize(ctx context.Context, dir string, here, there Size) {
	if report, ok := ctx.Value(sizeKey{}).(func(string, Size, Size)); ok {
		report(dir, here, there)
	}
}
