package macattr

import (
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// A file has attributes that behave as getxattr(2) and setxattr(2) of macOS describe.
type file map[string]string

func (f file) system() System {
	give := func(buffer []byte, value string, cuts bool) (int, error) {
		switch {
		case len(buffer) == 0:
			return len(value), nil
		case len(buffer) < len(value) && !cuts:
			return 0, syscall.ERANGE
		}
		return copy(buffer, value), nil
	}
	return System{
		Flistxattr: func(_ int, b []byte) (int, error) {
			return give(b, strings.Join(append(slices.Sorted(maps.Keys(f)), ""), "\x00"), false)
		},
		Fgetxattr: func(_ int, name string, b []byte) (int, error) { return give(b, f[name], name == resourceFork) },
		Fsetxattr: func(_ int, name string, value []byte, _ int) error {
			old := f[name]
			if f[name] = string(value); name == resourceFork && len(old) > len(value) {
				f[name] += old[len(value):]
			}
			return nil
		},
		Fremovexattr: func(_ int, name string) error { delete(f, name); return nil },
	}
}

var ofTheMachine = []string{
	"com.apple.quarantine", "com.apple.provenance", "com.apple.macl", "com.apple.rootless", "com.apple.decmpfs",
	"com.apple.system.Security", "com.apple.lastuseddate#PS", "com.apple.metadata:kMDLabel_abc", "com.apple.future",
}

func TestOnlyTheFilesOwnAttributesTravel(t *testing.T) {
	from, to := file{tags: "Red", "xdg.comment": "", "user.nested": "n"}, file{}
	want := maps.Clone(from)
	for _, name := range ofTheMachine {
		from[name] = "x"
	}
	names, err := from.system().List(0)
	if !slices.Equal(names, []string{"user." + tags, "user.user.nested", "user.xdg.comment"}) || err != nil {
		t.Fatalf("List = %q, %v", names, err)
	}
	for _, name := range names {
		value, err := from.system().Get(0, name, 100)
		if err != nil || to.system().Set(0, name, value) != nil {
			t.Errorf("%s is not copied (%v)", name, err)
		}
	}
	if !maps.Equal(to, want) {
		t.Errorf("the copy has %q, want %q", to, want)
	}
}

func TestAPeerCannotChangeTheMachinesAttributes(t *testing.T) {
	for _, name := range ofTheMachine {
		f := file{name: "x"}
		for _, synced := range []string{name, "user." + name, "user.", "system.posix_acl_access"} {
			set, remove := f.system().Set(0, synced, nil), f.system().Remove(0, synced)
			if set != syscall.ENOTSUP || remove != syscall.ENOTSUP || !maps.Equal(f, file{name: "x"}) {
				t.Errorf("%s: Set: %v, Remove: %v, and the file has %q", synced, set, remove, f)
			}
		}
	}
}

func TestResourceFork(t *testing.T) {
	const synced = "user." + resourceFork
	f := file{resourceFork: "a long fork"}
	if _, err := f.system().Get(0, synced, 5); err != syscall.E2BIG {
		t.Errorf("Get beyond the limit: %v", err)
	}
	if err := f.system().Set(0, synced, []byte("short")); err != nil || f[resourceFork] != "short" {
		t.Errorf("after Set: %q, %v", f, err)
	}
}

func TestAValueThatGrowsIsReadWhole(t *testing.T) {
	for _, name := range []string{tags, resourceFork} {
		f := file{name: "short"}
		s := f.system()
		s.Fgetxattr = func(fd int, name string, b []byte) (int, error) {
			defer func() { f[name] = "much longer" }()
			return f.system().Fgetxattr(fd, name, b)
		}
		if value, err := s.Get(0, "user."+name, 100); string(value) != "much longer" || err != nil {
			t.Errorf("Get(%s) = %q, %v", name, value, err)
		}
	}
}
