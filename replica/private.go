package replica

import (
	"context"

	"resonate/control"
	"resonate/replica/internal/history"
)

// served is a replica as it answers the user's commands.
type served struct {
	*Replica
	history.Calls
}

// Served returns what answers the user's commands about the folder.
func (r *Replica) Served() control.Daemon { return served{r, r.restorer.Calls()} }

// Status implements control.Daemon. It adds what is left out because it is resonate's own or another folder's, what is
// elsewhere, and the size of the history.
func (d served) Status(ctx context.Context) (control.Status, error) {
	s, err := d.Replica.Status(ctx)
	if err != nil {
		return s, err
	}
	s.History = d.keeper.Size()
	err = d.loop.Do(ctx, func() {
		s.OnDemand = d.onDemand()
		problems := append(s.Problems, d.tellOurs(&s)...)
		list, more := cutTo(problems, maxListed)
		s.Problems, s.ProblemsMore = list, s.ProblemsMore+more
	})
	return s, err
}

// tellOurs adds to a status what lies in the folder and is resonate's own, and returns which directories are synced
// folders of their own.
func (r *Replica) tellOurs(s *control.Status) (problems []control.Problem) {
	own, folders := r.rules.Apart()
	for _, path := range own {
		if _, err := r.root.Lstat(path); err == nil {
			s.Own = append(s.Own, path)
		}
	}
	for _, dir := range folders {
		problems = append(problems, control.Problem{Path: dir, Cause: ownFolder, Remedy: ownFolderRemedy + dir, Since: r.started})
	}
	return problems
}

// What the user is told of a synced folder in this one.
const (
	ownFolder       = "a separate synced folder: its contents are not synced with this one"
	ownFolderRemedy = "ignore it here; or, to sync it as part of this folder: resonate forget-folder "
)
