package offers

import "context"

// A Size is that of a folder to which a machine is invited. It is zero if unknown.
type Size struct {
	Files int   `json:"files,omitempty"`
	Bytes int64 `json:"bytes,omitempty"`
	// AtLeast is set in a join if the inviter has not read all its files yet.
	AtLeast bool `json:"-"`
}

// isNear reports whether two sizes differ by at most 1%, which is not worth a message.
func (s Size) isNear(t Size) bool {
	near := func(a, b int64) bool { return max(a, b)-min(a, b) <= a/100 }
	return near(s.Bytes, t.Bytes) && near(int64(s.Files), int64(t.Files))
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
