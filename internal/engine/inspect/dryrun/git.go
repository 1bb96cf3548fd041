package dryrun

import (
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file gathers what a replica's package gitsync would find in the git repositories of the two folders.

const packedRefsText = "both sides have changed this git repository; refs may be merged, or get conflict copies"

// examineRepositories notes the repositories in which a side has changes that the other has not seen.
func (p *pass) examineRepositories() {
	for _, s := range p.sides {
		s.gitChanged = make(map[string]bool)
		id := s.peer.Node.ID
		peer := reconcile.Sender{Peer: id, Seen: s.views.PeerSeen.Join(merkle.Vector(s.Node.GitSeen[id.String()]))}
		for _, r := range p.rows {
			me := &r.at[s.index]
			if f, _ := reconcile.GitFile(r.path); f.Role.NamesObjects() && (peer.Missed(me.Entry) || me.Held != "" && isFile(me.Found)) {
				s.gitChanged[f.Dir] = true
			}
		}
	}
	for _, r := range p.rows {
		repo, _ := appfiles.InRepository(r.path)
		if repo.Kind == appfiles.None {
			continue
		}
		loose, packed := repo.Refs()
		bothChanged := p.sides[0].gitChanged[repo.Root] && p.sides[1].gitChanged[repo.Root]
		if r.path == packed && bothChanged && !alike(r.at[0].Found, r.at[1].Found) {
			for _, open := range []*row{r, p.byPath[loose]} {
				if open != nil {
					open.unknown = packedRefsText
				}
			}
		}
		for _, s := range p.sides {
			me := &r.at[s.index]
			if me.Held == HeldBurst && me.Found == nil && reconcile.IsGitData(r.path) && s.isTwoWay() && s.peer.gitChanged[repo.Root] {
				me.Held = HeldUndo
			}
		}
	}
}

// gitNeeds is LocalState.GitNeeds for the facts of a path.
func (s *side) gitNeeds(f reconcile.Facts) bool {
	file, _ := reconcile.GitFile(f.Path)
	return s.isTwoWay() && s.gitChanged[file.Dir] && reconcile.DeletesGitData(f.Path, f.LocalState.Synced, f.Incoming.Entry)
}

func (s *side) isTwoWay() bool { return s.Mode != modeSend && s.Mode != modeReceive }
