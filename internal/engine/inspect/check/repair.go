package check

import (
	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// repair repairs a difference, or starts its repair, and says so in d.
func (c *checker) repair(it Item, d *control.Difference) error {
	switch {
	case d.What == "blocks":
		return c.repairList(it, d)
	case d.What == "unreadable":
		d.Repair = MakeReadable
		return nil
	case c.daemon == nil:
		c.repairAlone(it, d)
		return nil
	case d.What == "content" && it.Content == nil: // found earlier
		var err error
		if _, it.Content, err = c.read(it.Path); err != nil {
			d.Repair = MakeReadable
			return c.broken
		}
	}
	return c.loop(func() {
		switch d.What {
		case "content":
			d.Repair, d.Repaired = c.daemon.RepairContent(it)
		case "record":
			d.Repair, d.Repaired = c.daemon.RepairRecord(it)
		default:
			d.Repair, d.Repaired = c.daemon.RepairChange(it)
		}
	})
}

// repairList makes a new block list from the file, if that has the synced content.
func (c *checker) repairList(it Item, d *control.Difference) error {
	info, list, err := c.read(it.Path)
	if err != nil || !folder.SameDisk(it.Disk, info) || list.Root() != it.Entry.Content {
		d.Repair = "the file itself differs from the synced version: check it with -read"
		return c.broken
	}
	return c.loop(func() {
		rec := c.Catalog.Record(it.Path)
		if !merkle.SameEntry(c.Catalog.Tree.Get(it.Path), it.Entry) || rec == nil || rec.Disk() != it.Disk {
			return
		}
		rec.SetBlocks(list)
		if c.daemon != nil {
			c.Catalog.RecordChanged(it.Path)
		} else {
			c.fixes = append(c.fixes, c.Catalog.Stored(it.Path, c.held[it.Path]))
		}
		d.Repair, d.Repaired = "rebuilt from the file", true
	})
}

// repairAlone notes in the index what the daemon is to repair when it starts and scans the folder.
func (c *checker) repairAlone(it Item, d *control.Difference) {
	rec := c.Catalog.Record(it.Path)
	switch d.What {
	case "content":
		rec.Distrust()
		d.Repair = "marked: when the daemon runs, the file goes to the history, and the synced version is fetched from a peer"
	case "record":
		if rec != nil {
			rec.SetDisk(index.Disk{})
		}
		if it.Entry.Live() && it.Info.Kind == 0 {
			d.Repair = "check again when the daemon is running and peers are connected"
			return
		}
		d.Repair = "the record is updated when the daemon starts"
	default:
		d.Repair, d.Repaired = "sent as a change when the daemon starts", true
		return
	}
	c.fixes = append(c.fixes, c.Catalog.Stored(it.Path, c.held[it.Path]))
	d.Repaired = true
}
