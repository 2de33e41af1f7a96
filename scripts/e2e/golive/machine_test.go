package golive

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// machine is a host with a writable copy of this machine's files, so that commands can install things as root.
type machine struct {
	*harness.Host
	t    *testing.T
	root string
}

// standIns replace programs that need a terminal or a daemon.
var standIns = map[string]string{
	"sudo":   `exec "$@"`,
	"zypper": `exec /usr/bin/zypper --non-interactive "$@"`,
	"docker": `exec skopeo copy --override-arch amd64 "docker://$2" dir:image`,
}

// newMachine returns a machine that trusts some certificates, and has no package sources.
func newMachine(t *testing.T, host *harness.Host, trusted []byte) *machine {
	dir := "/run/machines/" + host.Name // in the sandbox's memory
	for _, name := range []string{"root", "changes", "work"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, name), 0o755))
	}

	m := &machine{Host: host, t: t, root: dir + "/root"}
	if err := syscall.Mount("overlay", m.root, "overlay", 0, "lowerdir=/,upperdir="+dir+"/changes,workdir="+dir+"/work"); err != nil {
		t.Skip("needs an overlay file system: ", err)
	}
	for _, name := range []string{"/dev", "/proc"} {
		require.NoError(t, syscall.Mount(name, m.root+name, "", syscall.MS_BIND|syscall.MS_REC, ""))
	}

	m.run(`rm -rf /etc/apt/sources.list* /etc/apt/apt.conf.d/* /etc/yum.repos.d /etc/tallygate /var/lib/tallygate
		mkdir -p /etc/apt/sources.list.d /etc/yum.repos.d /etc/zypp/repos.d /etc/pki/rpm-gpg /etc/cron.daily /mnt/backup`)
	m.write("/etc/resolv.conf", "nameserver "+internet["resolver"]+"\n")
	m.write("/etc/ssl/certs/ca-certificates.crt", string(trusted))
	m.write("/root/.rpmmacros", "%_dbpath /var/lib/rpm\n") // where zypper looks; Debian changes it
	for name, script := range standIns {
		m.write("/usr/local/bin/"+name, "#!/bin/sh\n"+script+"\n")
	}

	m.write("/usr/local/bin/tallygate", "")
	require.NoError(t, syscall.Mount(harness.Binary(), m.root+"/usr/local/bin/tallygate", "", syscall.MS_BIND, ""))
	return m
}

func (m *machine) write(name, content string) {
	_ = os.Remove(m.root + name) // it may be a link to a file outside
	require.NoError(m.t, os.WriteFile(m.root+name, []byte(content), 0o755))
}

func (m *machine) shell(script string) []string {
	return []string{"chroot", m.root, "env", "-i", "-C", "/root", "HOME=/root", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "sh", "-ec", script}
}

// run runs a script as root, who answers all questions with y.
func (m *machine) run(script string) string {
	m.t.Helper()
	out, err := m.Try(nil, m.shell("yes | {\n"+script+"\n}")...)
	require.NoError(m.t, err)
	return out
}
