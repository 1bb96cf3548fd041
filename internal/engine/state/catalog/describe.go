package catalog

import (
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// CheckPath validates a path that a command was given. "" is the whole folder.
func CheckPath(path string) error {
	if path == "" {
		return nil
	}
	if err := safefs.Valid(path); err != nil {
		return fmt.Errorf("path %.200q: %w: %w", path, err, control.ErrBadArgument)
	}
	return nil
}

// Describe returns an entry as commands show it. A nil entry stands for a directory that is only implied.
func (cat *Catalog) Describe(path string, e *merkle.Entry) control.TreeEntry {
	if e == nil {
		e = &merkle.Entry{Kind: merkle.Dir}
	}
	out := control.TreeEntry{Path: path, Kind: e.Kind.String(), Size: e.Size, Target: e.Target}
	switch e.Kind {
	case merkle.File:
		out.Mode, out.MTime, out.Hash = Octal(e.Mode), TimeOf(e.MTime), e.Content.String()
	case merkle.Symlink:
		out.MTime = TimeOf(e.MTime)
	case merkle.Dir:
		if e.Mode != 0 {
			out.Mode = Octal(e.Mode)
		}
		below := cat.Tree.Below(path)
		out.Size, out.Below = below.Bytes, &control.Roots{State: below.State.String(), Content: below.Content.String()}
	}
	return out
}

// TimeOf converts nanoseconds since 1970 to a time.
func TimeOf(nanoseconds int64) *time.Time { return new(time.Unix(0, nanoseconds)) }

// Octal formats a file mode.
func Octal(mode uint32) string { return fmt.Sprintf("%04o", mode) }
