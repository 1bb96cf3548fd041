//go:build !linux || portable

package pathwatch

// Enable reports false: this system has no events for the package.
func Enable() bool { return false }

type mark struct{}

func markOf(string) mark { return mark{} }

func markOfEntries(string) mark { return mark{} }

func (mark) holds() bool { return false }
