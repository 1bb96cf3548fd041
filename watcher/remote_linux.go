package watcher

import "golang.org/x/sys/unix"

// remotes maps statfs(2) types to the names of file systems on which other machines may change files. The kernel raises
// no event for such changes.
var remotes = map[uint32]string{
	unix.NFS_SUPER_MAGIC:   "nfs",
	unix.SMB_SUPER_MAGIC:   "smb",
	unix.CIFS_SUPER_MAGIC:  "smb",
	unix.SMB2_SUPER_MAGIC:  "smb",
	unix.V9FS_MAGIC:        "9p",
	unix.CEPH_SUPER_MAGIC:  "ceph",
	unix.AFS_SUPER_MAGIC:   "afs",
	unix.AFS_FS_MAGIC:      "afs",
	unix.CODA_SUPER_MAGIC:  "coda",
	unix.OCFS2_SUPER_MAGIC: "ocfs2",
	unix.FUSE_SUPER_MAGIC:  "fuse", // sshfs, rclone, virtiofs and others; any of them may be remote
	0x01161970:             "gfs2",
	0x0bd00bd0:             "lustre",
	0x19830326:             "beegfs",
	0x47504653:             "gpfs",
	0x786f4256:             "vboxsf",
	0xbacbacbc:             "vmhgfs",
}

// remoteKind returns the type of network file system that dir is on, or "" if it is local.
func remoteKind(dir string) string {
	var st unix.Statfs_t
	var fi unix.Stat_t
	// A local block device, as with ntfs-3g.
	if unix.Statfs(dir, &st) != nil || unix.Stat(dir, &fi) != nil || unix.Major(uint64(fi.Dev)) != 0 {
		return ""
	}
	return remotes[uint32(st.Type)]
}
