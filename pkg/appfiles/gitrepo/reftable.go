package gitrepo

import (
	"path"
	"slices"
	"strings"

	"resonate/pkg/text/quote"
)

// In the reftable format, all refs and reflogs are in a stack of tables. Each change adds a table, and may replace
// some by one. So two machines that change any refs have one conflict, that of the list.

// Names in a git directory with that format.
const (
	TablesName    = "reftable"
	TableListName = TablesName + "/tables.list"
	refsStubName  = "refs/heads" // a file, which keeps the directory by which git recognises a repository
)

func isTableName(name string) bool {
	extension := path.Ext(name)
	return (extension == ".ref" || extension == ".log") && !strings.ContainsAny(name, `/\:`)
}

// ParseTableList returns the tables that a list names. ok is false if it has anything else.
func ParseTableList(data []byte) (tables []string, ok bool) {
	tables = strings.Fields(string(data))
	return tables, !slices.ContainsFunc(tables, func(name string) bool { return !isTableName(name) })
}

// KeptSuffix returns what is added to the name of a ref that is kept from a conflict copy of a list of tables.
func KeptSuffix(copyName string) string {
	return strings.TrimSuffix(strings.TrimPrefix(path.Base(copyName), "tables"), ".list")
}

// tableAdvice is Advice if a list of tables has a copy. Git sees the refs of that only when the conflict is resolved.
func (d Divergence) tableAdvice() (steps []Step) {
	var merges []Step
	for _, c := range d.Copies {
		switch {
		case c.Of.Role == Other:
			steps = append(steps, d.compare(c))
		case c.Of.Name == TableListName && c.Of.WorkTree == "" && !d.isBare():
			name := "b=$(" + d.git("branch --show-current") + ")" + quote.POSIXWord(KeptSuffix(c.Name))
			merges = append(merges, Step{
				mergeText("the current branch, if it has moved that too"),
				name + "; if " + d.git(`show-ref -q "refs/heads/$b"`) + "; then " + d.merge(`"$b"`) + "; fi",
			})
		}
	}
	steps = append(steps, d.resolve("Join the refs of both sides. A branch, tag or detached HEAD that both have moved stays as "+
		"NAME.conflict-NODE-TIME. Copy the next steps first: they are not listed afterwards."))
	return slices.Concat(steps, d.resets(false), merges)
}
