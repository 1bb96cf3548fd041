package catalog

import "slices"

// An InodeSearch finds records by their inodes, for the duration of one scan. That takes a walk over all records, and
// most new files have none. So the first search notes which inodes are recorded, and later ones look only for those.
// The zero value is ready.
type InodeSearch struct {
	recorded map[uint64]uint64 // a bit for each of 64 consecutive inodes
}

// Paths returns the sorted paths at which any of the inodes is recorded.
func (s *InodeSearch) Paths(cat *Catalog, inodes []uint64) (paths []string) {
	wanted := make(map[uint64]bool)
	for _, inode := range inodes {
		if s.mayHave(cat, inode) {
			wanted[inode] = true
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	for path := range cat.RecordsWhere(func(rec *Record) bool { return wanted[rec.Inode] }) {
		paths = append(paths, path)
	}
	slices.Sort(paths)
	return paths
}

func (s *InodeSearch) mayHave(cat *Catalog, inode uint64) bool {
	if s.recorded == nil {
		s.recorded = make(map[uint64]uint64)
		for _, rec := range cat.records.loose {
			s.add(rec.Inode)
		}
		for _, chunk := range cat.records.chunks {
			for i := range chunk {
				s.add(chunk[i].Inode)
			}
		}
	}
	return inode != 0 && s.recorded[inode/64]&(1<<(inode%64)) != 0
}

func (s *InodeSearch) add(inode uint64) { s.recorded[inode/64] |= 1 << (inode % 64) }
