//go:build browser

package web_test

import "os"

func (j *journey) splits() {
	j.t.Log("see what is only here, and choose the versions of files that were renamed and rewritten")
	const filed, rewritten = "some\nlines\n", "nothing\nin common\n"
	p, names := j.here, []string{"a.txt", "b.txt"}
	for _, name := range names {
		j.desktop.write("Documents/"+name, name+filed)
		j.bothHave(name, name+filed)
	}
	j.laptop.stop("Documents")
	for _, name := range names {
		must(j.t, os.Rename(j.desktop.home+"/Documents/"+name, j.desktop.home+"/Documents/filed-"+name))
		must(j.t, os.WriteFile(j.laptop.home+"/Documents/"+name, []byte(rewritten), 0o644))
	}
	p.sees("#whereabouts", "filed-b.txt")
	p.sees("#whereabouts", "a.txt (deleted)")
	p.look("unsent")
	j.there.press("Start Documents")
	p.sees("#problems", "2 unresolved conflicts")
	p.press("Resolve")
	p.sees("#tab", "It was renamed to filed-b.txt")
	p.look("splits")

	p.press("Keep a.txt from laptop")
	j.bothHave("filed-a.txt", rewritten)
	j.bothHave("a.txt", "")
	p.sees(".conflicts > li:focus-within", "filed-b.txt")
	p.press("Keep filed-b.txt from this machine")
	j.bothHave("b.txt", "")
	j.bothHave("filed-b.txt", "b.txt"+filed)
	p.sees("#tab:focus", "No conflicts")
	j.there.sees("h1", "Everything is in sync")
}
