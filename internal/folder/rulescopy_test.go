package folder

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
)

func TestIgnoringOutlastsTheNode(t *testing.T) {
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	forget := func(o *Options) {
		left, err := ForgetFolder(o.Dir, o.StateHome)
		if must(err); left.Kept != "" {
			t.Errorf("got the history %s, want none", left.Kept)
		}
	}
	for name, end := range map[string]func(*Options){
		"removed": forget,
		"removed before its first start after an upgrade": func(o *Options) {
			for _, f := range ruleStateFiles {
				must(IgnoreMissing(os.Remove(filepath.Join(o.Dir, StateDir, f.Name))))
			}
			forget(o)
		},
		"a new installation": func(o *Options) { must(os.RemoveAll(o.StateHome)) },
		"an emptied StateDir": func(o *Options) {
			must(os.RemoveAll(filepath.Join(o.Dir, StateDir)))
			o.Fresh = true
		},
		"a copy on another machine": func(o *Options) {
			from := os.DirFS(o.Dir)
			o.Dir, o.StateHome = t.TempDir(), t.TempDir()
			must(os.CopyFS(o.Dir, from))
		},
	} {
		o := Options{Dir: t.TempDir(), StateHome: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
		must(os.Mkdir(filepath.Join(o.Dir, "private"), 0o700))
		fo, err := Claim(o)
		must(err)
		fo.Volume.Renumbers = false
		_, err = fo.Rules.AddOwn([]string{"/private", "*.key"})
		must(err)
		must(os.Rename(filepath.Join(o.Dir, "private"), filepath.Join(o.Dir, "kept")))
		fo.Rules.Ignored("kept", true) // as a scan does
		must(fo.Rules.Save())
		fo.Close()
		end(&o)
		for _, open := range []func(Options) (*Folder, error){func(o Options) (*Folder, error) { return Peek(o, nil) }, Claim} {
			fo, err = open(o)
			must(err)
			for path, want := range map[string]bool{"a.key": true, "kept/f": true, "f": false} {
				if got := fo.Rules.Ignored(path, false); got != want {
					t.Errorf("%s: %s is ignored: got %t, want %t", name, path, got, want)
				}
			}
			fo.Close()
		}
	}
}
