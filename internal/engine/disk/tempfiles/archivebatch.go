package tempfiles

import "sync"

// A displaced is a temporary file on its way to the history of a path.
type displaced struct {
	temp, path string
	err        error
}

// handOverSize is how many files a worker gets at a time. Waking it costs almost as much as archiving one.
const handOverSize = 16

// An archiving is the state of ArchiveBeside.
type archiving struct {
	files  []*displaced
	handed int // how many of them workers have got
	done   sync.WaitGroup
	turn   sync.Mutex // renames between directories would only wait for each other
}

// ArchiveBeside calls commit, which displaces many files. Meanwhile ArchiveOrRetry leaves them to a worker, so commit
// must not look for them in the history. They are there when ArchiveBeside returns, or await another try.
func (m *Manager) ArchiveBeside(commit func()) {
	a := new(archiving)
	m.beside = a
	commit()
	m.beside = nil
	m.archiveAll(a, a.files[a.handed:])
	a.done.Wait()
	for _, d := range a.files {
		if d.err != nil {
			m.Retry(d.temp, d.path, d.err)
		}
	}
}

func (m *Manager) handOver(a *archiving, d *displaced) {
	a.files = append(a.files, d)
	if files := a.files[a.handed:]; len(files) == handOverSize {
		a.handed = len(a.files)
		a.done.Go(func() { m.archiveAll(a, files) })
	}
}

func (m *Manager) archiveAll(a *archiving, files []*displaced) {
	a.turn.Lock()
	defer a.turn.Unlock()
	for _, d := range files {
		d.err = m.Archive(d.temp, d.path)
	}
}
