package clients

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// client is a program that pulls images.
type client struct {
	name     string
	quick    bool     // part of `make test-integration`
	programs []string // the first is the client itself
	version  []string // arguments that print the version

	onePlatform bool // it fetches only the manifest of its own platform
	headFirst   bool // it asks for the digest of a tag, and then pulls that

	// open starts the client's daemon, if it has one.
	open func(*machine) puller
}

// puller pulls an image and returns its digests as reported by the client.
type puller func(t *testing.T, image string, login string) (digests []string, err error)

// machine is a host with an empty directory, for one client.
type machine struct {
	*harness.Host
	t   *testing.T
	dir string
	env []string
}

func newMachine(t *testing.T, e *testEnv, name string) *machine {
	t.Helper()
	// A short path, as the paths of sockets are limited to 107 bytes.
	dir, err := os.MkdirTemp("/run", "")
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	m := &machine{Host: e.newHost(name), t: t, dir: dir}
	m.env = append(e.authority.Env(),
		"HOME="+dir, "TMPDIR="+dir, "XDG_RUNTIME_DIR="+dir, "XDG_CONFIG_HOME="+dir,
		"DOCKER_CONFIG="+dir, "REGISTRY_AUTH_FILE="+filepath.Join(dir, "config.json"))
	m.login("", "")
	return m
}

func (m *machine) path(elements ...string) string {
	return filepath.Join(append([]string{m.dir}, elements...)...)
}

func (m *machine) run(argv ...string) (string, error) { return m.Try(m.env, argv...) }

// login writes a credentials file with one domain, or none, as a login command does.
func (m *machine) login(domain, userAndPassword string) {
	auths := map[string]any{}
	if domain != "" {
		auths[domain] = map[string]string{"auth": base64.StdEncoding.EncodeToString([]byte(userAndPassword))}
	}
	data, err := json.Marshal(map[string]any{"auths": auths})
	if err == nil {
		err = os.WriteFile(m.path("config.json"), data, 0o600)
	}
	require.NoError(m.t, err)
}

// programPath returns the path of a client. It prefers the distribution's packages, which `make
// e2e-full` installs.
func programPath(name string) string {
	for _, dir := range []string{"/usr/bin", "/usr/sbin"} {
		if path := filepath.Join(dir, name); fileExists(path) {
			return path
		}
	}
	path, err := harness.LookPath(name)
	if err != nil {
		return name
	}
	return path
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

var clients = []client{
	{name: "docker", onePlatform: true, headFirst: true, programs: []string{"dockerd", "docker", "containerd", "runc"}, version: []string{"--version"}, open: openDocker},
	{name: "podman", onePlatform: true, quick: true, programs: []string{"podman"}, version: []string{"--version"}, open: openPodman},
	{name: "buildah", onePlatform: true, programs: []string{"buildah"}, version: []string{"--version"}, open: openBuildah},
	{name: "skopeo", quick: true, programs: []string{"skopeo"}, version: []string{"--version"}, open: openSkopeo},
	{name: "containerd", onePlatform: true, headFirst: true, programs: []string{"ctr", "containerd", "runc"}, version: []string{"--version"}, open: openContainerd("ctr", "containerd")},
	{name: "containerd 2", headFirst: true, programs: []string{"containerd-2/ctr", "containerd-2/containerd", "runc"}, version: []string{"--version"}, open: openContainerd("containerd-2/ctr", "containerd-2/containerd")},
	{name: "crane", quick: true, programs: []string{"crane"}, version: []string{"version"}, open: openCrane},
	{name: "regctl", programs: []string{"regctl"}, version: []string{"version"}, open: openRegctl},
	{name: "moby 2", onePlatform: true, headFirst: true, programs: []string{"moby-2/dockerd", "containerd-2/containerd", "runc"}, version: []string{"--version"}, open: openMoby},
	{name: "containers/image", programs: []string{"imagecopy"}, version: []string{"--version"}, open: openImageCopy},
	{name: "oras", programs: []string{"oras"}, version: []string{"version"}, open: openOras},
}

// openDocker starts the daemon without a network for containers.
func openDocker(m *machine) puller {
	docker := []string{programPath("docker"), "--host", "unix://" + m.path("d.sock")}
	daemon := m.Start(m.t, "dockerd", m.env, programPath("dockerd"), "--host", "unix://"+m.path("d.sock"),
		"--data-root", m.path("data"), "--exec-root", m.path("exec"), "--pidfile", m.path("d.pid"),
		"--storage-driver=vfs", "--iptables=false", "--ip6tables=false", "--bridge=none", "--ip-forward=false", "--ip-masq=false")
	harness.WaitFor(m.t, "dockerd", func() error {
		daemon.Alive()
		_, err := m.run(append(docker, "version")...)
		return err
	})
	return func(_ *testing.T, image, _ string) ([]string, error) {
		if _, err := m.run(append(docker, "pull", "--quiet", image)...); err != nil {
			return nil, err
		}
		return digestsIn(m.run(append(docker, "image", "inspect", "--format", "{{json .RepoDigests}}", image)...))
	}
}

func openPodman(m *machine) puller {
	podman := []string{
		programPath("podman"), "--root", m.path("root"), "--runroot", m.path("run"), "--storage-driver", "vfs",
		"--cgroup-manager", "cgroupfs", "--events-backend", "file",
	}
	return func(_ *testing.T, image, _ string) ([]string, error) {
		if _, err := m.run(append(podman, "pull", "--quiet", image)...); err != nil {
			return nil, err
		}
		return digestsIn(m.run(append(podman, "image", "inspect", "--format", "{{json .RepoDigests}}", image)...))
	}
}

func openBuildah(m *machine) puller {
	buildah := []string{programPath("buildah"), "--root", m.path("root"), "--runroot", m.path("run"), "--storage-driver", "vfs"}
	return func(_ *testing.T, image, _ string) ([]string, error) {
		if _, err := m.run(append(buildah, "pull", "--quiet", "--policy", "always", image)...); err != nil {
			return nil, err
		}
		return digestsIn(m.run(append(buildah, "images", "--digests", "--format", "{{.Name}} {{.Digest}}")...))
	}
}

func openSkopeo(m *machine) puller {
	return func(_ *testing.T, image, _ string) ([]string, error) {
		dir, err := os.MkdirTemp(m.dir, "image")
		if err != nil {
			return nil, err
		}
		if _, err := m.run(programPath("skopeo"), "copy", "--all", "--preserve-digests", "docker://"+image, "dir:"+dir); err != nil {
			return nil, err
		}
		return digestOfFile(filepath.Join(dir, "manifest.json"))
	}
}

func digestOfFile(path string) ([]string, error) {
	data, err := os.ReadFile(path)
	return []string{harness.DigestOf(data)}, err
}

// openContainerd starts the daemon. In version 1, ctr pulls images. Since version 2, the daemon
// does, and needs a configuration for unpacking.
func openContainerd(ctr, containerd string) func(*machine) puller {
	return func(m *machine) puller {
		config := fmt.Sprintf(`version = 2
root = %q
state = %q
disabled_plugins = ["io.containerd.grpc.v1.cri"]
[grpc]
address = %q
[[plugins."io.containerd.transfer.v1.local".unpack_config]]
platform = "linux/amd64"
snapshotter = "native"
`, m.path("root"), m.path("state"), m.path("c.sock"))
		require.NoError(m.t, os.WriteFile(m.path("config.toml"), []byte(config), 0o600))
		command := []string{programPath(ctr), "--address", m.path("c.sock")}
		daemon := m.Start(m.t, containerd, m.env, programPath(containerd), "--config", m.path("config.toml"))
		harness.WaitFor(m.t, containerd, func() error {
			daemon.Alive()
			_, err := m.run(append(command, "version")...)
			return err
		})
		return func(_ *testing.T, image, login string) ([]string, error) {
			pull := append(command, "images", "pull", "--snapshotter", "native")
			if login != "" {
				pull = append(pull, "--user", login)
			}
			if _, err := m.run(append(pull, image)...); err != nil {
				return nil, err
			}
			return digestsIn(m.run(append(command, "images", "list", "name=="+image)...))
		}
	}
}

func openCrane(m *machine) puller {
	return func(_ *testing.T, image, _ string) ([]string, error) {
		dir, err := os.MkdirTemp(m.dir, "image")
		if err != nil {
			return nil, err
		}
		if _, err := m.run(programPath("crane"), "pull", "--format", "oci", image, dir); err != nil {
			return nil, err
		}
		index, err := os.ReadFile(filepath.Join(dir, "index.json"))
		return digestsIn(string(index), err)
	}
}

func openRegctl(m *machine) puller {
	return func(_ *testing.T, image, _ string) ([]string, error) {
		dir, err := os.MkdirTemp(m.dir, "image")
		if err != nil {
			return nil, err
		}
		if _, err := m.run(programPath("regctl"), "image", "copy", image, "ocidir://"+dir+":copy"); err != nil {
			return nil, err
		}
		index, err := os.ReadFile(filepath.Join(dir, "index.json"))
		return digestsIn(string(index), err)
	}
}

func openOras(m *machine) puller {
	return func(_ *testing.T, image, _ string) ([]string, error) {
		dir, err := os.MkdirTemp(m.dir, "image")
		if err != nil {
			return nil, err
		}
		if _, err := m.run(programPath("oras"), "copy", "--to-oci-layout", image, dir+":copy"); err != nil {
			return nil, err
		}
		index, err := os.ReadFile(filepath.Join(dir, "index.json"))
		return digestsIn(string(index), err)
	}
}

// digestsIn returns all digests in a client's output.
func digestsIn(text string, err error) ([]string, error) {
	var digests []string
	for rest := text; ; {
		_, after, found := strings.Cut(rest, "sha256:")
		if !found || len(after) < 64 {
			return digests, err
		}
		digests = append(digests, "sha256:"+after[:64])
		rest = after[64:]
	}
}
