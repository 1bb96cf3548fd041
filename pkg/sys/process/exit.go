package process

// An ExitError reports that a program has exited while its output was being read.
type ExitError struct {
	Program string
	Code    int    // 0 if it has succeeded, but has printed a warning
	Reason  string // its last line on standard error, or else how it has ended
}

func (e *ExitError) Error() string { return "command " + e.Program + " exited: " + e.Reason }
