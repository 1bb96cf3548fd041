package ignore

import "testing"

func TestKeepsAndPlus(t *testing.T) {
	old := Parse("", []byte("*.log\n!keep.log\nbuild/\n"))
	for text, want := range map[string]bool{
		"*.log\n!keep.log\nbuild/\n":              true,
		"# note\n*.log\nnew\n!keep.log\nbuild/\n": true,
		"*.log\n!keep.log\nbuild/\n!a.log\nnew\n": false,
		"!keep.log\n*.log\nbuild/\n":              false,
		"new\n*.lo":                               false,
		"":                                        false,
	} {
		file := Parse("", []byte(text))
		if got := file.Keeps(old); got != want {
			t.Errorf("%q keeps the old rules: got %v, want %v", text, got, want)
		}
		both := New(old.Plus(file), func(string) *File { return nil })
		hasNew := New(file, func(string) *File { return nil }).Ignored("new", false)
		if !both.Ignored("a.log", false) || both.Ignored("keep.log", false) || both.Ignored("new", false) != hasNew {
			t.Errorf("the old rules plus %q: want a.log ignored, keep.log not, and new only if the text has it", text)
		}
	}
}
