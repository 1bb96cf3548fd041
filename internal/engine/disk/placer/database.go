package placer

import (
	"errors"
	"fmt"
	"syscall"

	"resonate/internal/folder"
	"resonate/pkg/appfiles"
	"resonate/pkg/sys/errkind"
)

// This file has the direct changes that an SQLite database needs beside those of its own file.

// WithoutJournals calls change, which replaces or removes a database, while that has no journals. They then go to the
// history, or return if change fails. So not even a crash leaves a journal beside content that it was not written for.
func (d Direct) WithoutJournals(database string, change func() error) (err error) {
	aside := make(map[string]string)
	for _, journal := range appfiles.Journals(database) {
		temp := d.folder.TempName()
		if failed := d.Rename("journal.away", journal, temp); failed == nil {
			aside[journal] = temp
		} else if !folder.Absent(failed) && !errkind.Is(failed, syscall.ENAMETOOLONG) {
			err = errors.Join(err, fmt.Errorf("move %s out of the way: %w", journal, failed))
		}
	}
	if err == nil {
		err = change()
	}
	for _, journal := range appfiles.Journals(database) {
		switch temp := aside[journal]; {
		case temp == "":
		case err == nil:
			d.temps.ArchiveOrRetry(temp, journal)
		default:
			d.temps.ReturnOrRetry(temp, journal)
		}
	}
	return err
}

// RemoveSharedMemory removes the shared memory of a database for good. It has no data of its own.
func (d Direct) RemoveSharedMemory(database string) {
	if path := appfiles.SharedMemory(database); appfiles.IsSharedMemory(d.root.OpenFile, path) {
		_ = d.root.Remove("database.shared", path) // else it stays, and the next program resets it
	}
}
