package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// withHandover calls do. If root runs it in the data directory of another user, that user then gets all files in the directory,
// and the files that do has created in the node's linked folders, such as an analytics folder on a larger disk.
func withHandover(dir string, do func() error) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	owner := statOf(info)
	if os.Geteuid() != 0 || owner.Uid == 0 {
		return do()
	}

	h := &handover{uid: owner.Uid, gid: owner.Gid, earlier: map[fileID]*os.File{}}
	defer h.close()
	if err := h.openLinkedFolders(dir); err != nil {
		return fmt.Errorf("read the linked folders of the data directory: %w", err)
	}

	doErr := do()
	if err := errors.Join(h.giveAll(dir), h.giveNew()); err != nil {
		return errors.Join(doErr, fmt.Errorf("give new files to the owner of the data directory: %w", err))
	}
	return doErr
}

// handover gives files to the user who runs the node. That user can point a link at any folder, and can replace a file by a link
// at any moment. So linked folders are opened once, and are walked by file descriptors that follow no further link.
type handover struct {
	uid, gid uint32
	linked   []*os.File

	// earlier holds what other users had in the linked folders before. The files stay open, so that no new file gets their ID.
	earlier map[fileID]*os.File
}

type fileID struct{ device, inode uint64 }

func idOf(stat *syscall.Stat_t) fileID {
	return fileID{uint64(stat.Dev), stat.Ino} //nolint:unconvert // the type of Dev differs between systems
}

func statOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// mayWrite reports whether the user could create files in a folder without our help. In any other folder, such as /etc, even a new
// file would give the user more rights. Folders that everybody may write, such as /tmp, also get new files from other programs.
func (h *handover) mayWrite(folder *syscall.Stat_t) bool {
	isOfGroup := folder.Gid == h.gid && folder.Mode&unix.S_IWGRP != 0
	return folder.Uid == h.uid || isOfGroup
}

// openLinkedFolders opens the node's folders that are links, and notes what other users have in them.
func (h *handover) openLinkedFolders(dir string) error {
	for _, name := range writtenNames {
		path := filepath.Join(dir, name)
		if !isLinkToFolder(path) {
			continue
		}

		folder, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0)
		if err != nil {
			return err
		}
		info, err := folder.Stat()
		if err != nil {
			return errors.Join(err, folder.Close())
		}
		if !h.mayWrite(statOf(info)) {
			_ = folder.Close() // it was only read
			continue
		}

		h.linked = append(h.linked, folder)
		if err := h.noteEarlier(folder); err != nil {
			return err
		}
	}
	return nil
}

func (h *handover) noteEarlier(folder *os.File) error {
	return eachEntry(folder, func(entry *os.File, info fs.FileInfo) error {
		stat := statOf(info)
		if stat.Uid != h.uid && h.earlier[idOf(stat)] == nil {
			fd, err := unix.FcntlInt(entry.Fd(), unix.F_DUPFD_CLOEXEC, 0)
			if err != nil {
				return &fs.PathError{Op: "keep open", Path: entry.Name(), Err: err}
			}
			h.earlier[idOf(stat)] = os.NewFile(uintptr(fd), entry.Name())
		}

		if info.IsDir() && h.mayWrite(stat) {
			return h.noteEarlier(entry)
		}
		return nil
	})
}

// giveNew gives the user what root has created in the linked folders since they were opened.
func (h *handover) giveNew() (err error) {
	for _, folder := range h.linked {
		err = errors.Join(err, h.giveNewIn(folder))
	}
	return err
}

func (h *handover) giveNewIn(folder *os.File) error {
	return eachEntry(folder, func(entry *os.File, info fs.FileInfo) error {
		stat := statOf(info)
		isHardLink := !info.IsDir() && stat.Nlink > 1 // the file may be an old one from another folder
		isNew := stat.Uid == 0 && h.earlier[idOf(stat)] == nil && !isHardLink

		// A new folder is given last, so that the user can't move anything into it before it is read.
		if info.IsDir() && (isNew || h.mayWrite(stat)) {
			if err := h.giveNewIn(entry); err != nil {
				return err
			}
		}
		if !isNew {
			return nil
		}
		return entry.Chown(int(h.uid), int(h.gid))
	})
}

// giveAll gives the user everything in the data directory, which may itself be a link. It follows no link out of the directory.
func (h *handover) giveAll(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // closing a folder loses nothing

	return fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, root.Lchown(path, int(h.uid), int(h.gid)))
	})
}

func (h *handover) close() {
	for _, f := range h.linked {
		_ = f.Close() // none of these files was written
	}
	for _, f := range h.earlier {
		_ = f.Close()
	}
}

// eachEntry calls visit with each file and subfolder of an open folder, and closes the entry afterwards. It skips links.
func eachEntry(folder *os.File, visit func(entry *os.File, info fs.FileInfo) error) error {
	if _, err := folder.Seek(0, io.SeekStart); err != nil {
		return err
	}
	entries, err := folder.ReadDir(-1)
	if err != nil {
		return err
	}

	for _, e := range entries {
		if !e.IsDir() && !e.Type().IsRegular() {
			continue
		}
		if err := visitEntry(folder, e.Name(), visit); err != nil {
			return err
		}
	}
	return nil
}

func visitEntry(folder *os.File, name string, visit func(entry *os.File, info fs.FileInfo) error) error {
	path := filepath.Join(folder.Name(), name)

	// The entry may have become a link or a pipe since the folder was read.
	fd, err := unix.Openat(int(folder.Fd()), name, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return &fs.PathError{Op: "open", Path: path, Err: err}
	}
	entry := os.NewFile(uintptr(fd), path)
	defer entry.Close()

	info, err := entry.Stat()
	if err != nil {
		return err
	}
	return visit(entry, info)
}
