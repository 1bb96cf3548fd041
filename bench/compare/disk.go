//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// A disk is a journaled ext4 file system in an image, named by the directory on which it is mounted. With a disk for
// each side, one side's flushes do not write the other's data.
type disk string

// diskSize is the size of an image, which is sparse.
const diskSize = 6 << 30

// newDisk makes a disk at dir, with its image beside it. This program must be in its private mount namespace.
func newDisk(ctx context.Context, dir string) (disk, error) {
	image := dir + ".img"
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(image, nil, 0o600), os.Truncate(image, diskSize)); err != nil {
		return "", fmt.Errorf("make a disk: %w", err)
	}
	// By default the kernel would initialize the file system in the background, during the measurement.
	err := runCommand(ctx, "mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
	if err == nil {
		err = runCommand(ctx, "mount", "-o", "loop", image, dir)
	}
	if err != nil {
		return "", fmt.Errorf("make a disk, which needs mkfs.ext4 and a loop device: %w", err)
	}
	return disk(dir), nil
}

// unmount detaches the disk, even if a killed process has not closed its files yet.
func (d disk) unmount() error { return runCommand(context.Background(), "umount", "--lazy", string(d)) }

// flush writes out all that is cached for the disk.
func (d disk) flush(ctx context.Context) error { return runCommand(ctx, "sync", "-f", string(d)) }

// written returns how many bytes have been written to the device so far.
func (d disk) written() (int64, error) {
	var st unix.Stat_t
	if err := unix.Stat(string(d), &st); err != nil {
		return 0, fmt.Errorf("find the device of %s: %w", d, err)
	}
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev))))
	if err != nil {
		return 0, err
	}
	return parseBlockStat(string(text))
}

// parseBlockStat finds the written bytes in a block device's statistics: Linux's Documentation/block/stat.rst.
func parseBlockStat(text string) (int64, error) {
	const writtenSectors, sectorSize = 6, 512
	fields := strings.Fields(text)
	if len(fields) <= writtenSectors {
		return 0, fmt.Errorf("unknown statistics of a block device: %q", text)
	}
	sectors, err := strconv.ParseInt(fields[writtenSectors], 10, 64)
	return sectors * sectorSize, err
}

// runCommand runs a program that is no part of a tool. The error includes its output.
func runCommand(ctx context.Context, command ...string) error {
	if text, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, text)
	}
	return nil
}
