package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strconv"

	"golang.org/x/sys/unix"
)

// cgroup limits the memory of the commands that run in it, and gives them no swap.
type cgroup struct {
	dir   string
	files cgroupFiles
}

// cgroupFiles has the names that differ between the two versions of cgroups.
type cgroupFiles struct {
	limit, swap string
	events      string // has the key oom_kill
	anonymous   string // a key of memory.stat
}

var (
	cgroupV1 = cgroupFiles{limit: "memory.limit_in_bytes", swap: "memory.swappiness", events: "memory.oom_control", anonymous: "rss"}
	cgroupV2 = cgroupFiles{limit: "memory.max", swap: "memory.swap.max", events: "memory.events", anonymous: "anon"}
)

// newCgroup creates a cgroup with a limit in bytes. The caller removes it.
func newCgroup(limit int) (*cgroup, error) {
	parent, files, err := cgroupParent()
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp(parent, "tallygate-bench-")
	if err != nil {
		return nil, fmt.Errorf("create a cgroup, which needs root: %w", err)
	}

	g := &cgroup{dir, files}
	if err := errors.Join(g.write(files.limit, limit), g.write(files.swap, 0)); err != nil {
		return nil, errors.Join(err, g.remove())
	}
	return g, nil
}

// cgroupParent returns the directory in which a new cgroup gets the memory controller.
func cgroupParent() (string, cgroupFiles, error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", cgroupFiles{}, err
	}

	if found := regexp.MustCompile(`(?m)^\d+:memory:(.*)`).FindSubmatch(own); found != nil {
		return "/sys/fs/cgroup/memory" + string(found[1]), cgroupV1, nil
	}
	// In version 2, a cgroup with processes can't pass controllers on to its children.
	if found := regexp.MustCompile(`(?m)^0::(.*)`).FindSubmatch(own); found != nil {
		return "/sys/fs/cgroup" + path.Dir(string(found[1])), cgroupV2, nil
	}
	return "", cgroupFiles{}, errors.New("this system has no cgroups for memory")
}

func (g *cgroup) remove() error { return os.Remove(g.dir) }

// command returns a command that runs in the cgroup.
func (g *cgroup) command(name string, args ...string) *exec.Cmd {
	const enter = `echo $$ >"$0/cgroup.procs" && exec "$@"`
	return exec.Command("sh", append([]string{"-c", enter, g.dir, name}, args...)...)
}

// copy copies a file or a directory from within the cgroup. Cached pages count for the cgroup that has touched them first, so
// the original would cost it no memory.
func (g *cgroup) copy(from, to string) error { return runCommand(g.command("cp", "-a", from, to)) }

// occupy takes some bytes of the cgroup's memory until the returned file is closed. They don't count as anonymous.
func (g *cgroup) occupy(bytes int) (*os.File, error) {
	fd, err := unix.MemfdCreate("occupied", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "occupied")

	fill := g.command("head", "-c", strconv.Itoa(bytes), "/dev/zero")
	fill.Stdout = file
	if err := fill.Run(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// anonymous returns the bytes of anonymous memory in use, which Linux can't reclaim without swap.
func (g *cgroup) anonymous() (int, error) { return g.read("memory.stat", g.files.anonymous) }

// kills returns the number of processes that were killed for lack of memory.
func (g *cgroup) kills() (int, error) { return g.read(g.files.events, "oom_kill") }

func (g *cgroup) write(file string, value int) error {
	return os.WriteFile(filepath.Join(g.dir, file), []byte(strconv.Itoa(value)), 0)
}

func (g *cgroup) read(file, key string) (int, error) {
	text, err := os.ReadFile(filepath.Join(g.dir, file))
	if err != nil {
		return 0, err
	}

	found := regexp.MustCompile(`(?m)^` + key + ` (\d+)$`).FindSubmatch(text)
	if found == nil {
		return 0, fmt.Errorf("%s has no key %s", file, key)
	}
	return strconv.Atoi(string(found[1]))
}
