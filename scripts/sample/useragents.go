package sample

import "fmt"

// These User-Agents follow the examples in the tests of routing/event/useragent. For pip and uv, the distribution and the library
// versions are left out.
const (
	containerd = "containerd/v2.1.4"
	podman     = "containers/5.23.1 (github.com/containers/image)"
	curl       = "curl/8.5.0"
	wget       = "Wget/1.21.3"
	goProgram  = "Go-http-client/1.1"

	firefox = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
	safari  = "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.5 Safari/605.1.15"
	chrome  = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"
)

// system is an operating system on an architecture.
type system struct {
	platform     string // in the names of the project's files
	goos, goarch string // as Go names them
	name, cpu    string // as Python names them
	browser      string
}

var (
	linux    = &system{"linux", "linux", "amd64", "Linux", "x86_64", firefox}
	linuxARM = &system{"linux", "linux", "arm64", "Linux", "aarch64", firefox}
	macOS    = &system{"macos", "darwin", "arm64", "Darwin", "arm64", safari}
	windows  = &system{"windows", "windows", "amd64", "Windows", "AMD64", chrome}
)

// docker returns the User-Agent of the daemon, which runs on Linux on every system.
func (s *system) docker() string {
	const format = `docker/28.2.2 go/go1.24.3 git-commit/45873be kernel/6.1.0 os/linux arch/%s UpstreamClient(Docker-Client/28.2.2 \(%s\))`
	return fmt.Sprintf(format, s.goarch, s.goos)
}

func (s *system) pip(inCI bool) string { return s.installer("pip", "24.0", inCI) }
func (s *system) uv(inCI bool) string  { return s.installer("uv", "0.12.21", inCI) }

func (s *system) installer(name, version string, inCI bool) string {
	ci := "null"
	if inCI {
		ci = "true"
	}

	const format = `%s/%s {"ci":%s,"cpu":%q,"installer":{"name":%[1]q,"version":%[2]q},"python":"3.12.7","system":{"name":%[5]q}}`
	return fmt.Sprintf(format, name, version, ci, s.cpu, s.name)
}
