//go:build unix

package join

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// service is the systemd service of the Debian package.
type service struct {
	user      syscall.Credential
	variables map[string]string // of its EnvironmentFile
}

func findService() (*service, error) {
	account, noUser := user.Lookup("tallygate")
	_, noConfig := os.Stat(configPath)
	_, noSystemd := exec.LookPath("systemctl")
	if err := errors.Join(noUser, noConfig, noSystemd); err != nil {
		return nil, fmt.Errorf("%w\nthe script needs systemd and Tallygate's Debian package; install that, or pass the script's settings to `tallygate run` yourself", err)
	}

	groups, err := account.GroupIds()
	if err != nil {
		return nil, err
	}
	s := &service{user: syscall.Credential{Uid: numericID(account.Uid), Gid: numericID(account.Gid)}, variables: map[string]string{}}
	for _, group := range groups {
		s.user.Groups = append(s.user.Groups, numericID(group))
	}

	text, err := os.ReadFile(variablesPath)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), "=")
		if ok && !strings.ContainsAny(name, "#;") {
			s.variables[strings.TrimSpace(name)] = strings.Trim(value, ` "'`)
		}
	}
	return s, nil
}

func numericID(text string) uint32 {
	id, _ := strconv.ParseUint(text, 10, 32) // always a number on Unix
	return uint32(id)
}

// variable returns the value that the service's environment has for a setting, or "".
func (s *service) variable(setting string) string {
	return s.variables["TALLYGATE_"+strings.ToUpper(strings.ReplaceAll(setting, "-", "_"))]
}

// runAsUser runs this program with the service's user and variables.
func (s *service) runAsUser(ctx context.Context, input []byte, args ...string) error {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &s.user}
	cmd.Stdin = bytes.NewReader(input)
	cmd.Env = os.Environ()
	for name, value := range s.variables {
		cmd.Env = append(cmd.Env, name+"="+value)
	}

	out, err := cmd.CombinedOutput()
	if err != nil && len(out) > 0 {
		return errors.New(strings.TrimSpace(strings.ReplaceAll("\n"+string(out), "\ntallygate: ", "\n")))
	}
	return err
}

// writeFile atomically writes a file that belongs to a user and to the service's group. If path is a symbolic link, the link's
// target is replaced.
func (s *service) writeFile(path string, content []byte, owner uint32, mode fs.FileMode) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}

	next := path + ".new"
	if err := durable.WriteFile(next, content); err != nil {
		return err
	}
	if err := errors.Join(os.Chown(next, int(owner), int(s.user.Gid)), os.Chmod(next, mode)); err != nil {
		return err
	}
	if err := os.Rename(next, path); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

// systemctl runs a command for the service, and returns its output.
func systemctl(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "systemctl", append(args, "tallygate")...)
	cmd.WaitDelay = time.Second

	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("systemctl %s: %w: %s", args[0], err, bytes.TrimSpace(out))
	}
	return string(bytes.TrimSpace(out)), nil
}

// hiddenDirs lists the directories that options of the unit hide from the service.
var hiddenDirs = map[string]string{
	"/home/": "ProtectHome", "/root/": "ProtectHome", "/run/user/": "ProtectHome",
	"/tmp/": "PrivateTmp", "/var/tmp/": "PrivateTmp",
}

// isHidden reports whether systemd hides a file from the service.
func isHidden(ctx context.Context, path string) bool {
	for dir, option := range hiddenDirs {
		if strings.HasPrefix(path, dir) {
			value, _ := systemctl(ctx, "show", "--value", "--property="+option) // if this fails, any problem shows when the service starts
			return value == "yes"
		}
	}
	return false
}

// logSince returns the last lines that the service has logged, or "".
func logSince(ctx context.Context, since time.Time) string {
	out, _ := exec.CommandContext(ctx, "journalctl", "--unit=tallygate", "--output=cat", "--no-pager", "--lines=12",
		fmt.Sprintf("--since=@%d", since.Unix())).Output() // systemctl's error says where else to look
	return string(bytes.TrimSpace(out))
}
