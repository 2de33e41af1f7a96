package e2e

import (
	"errors"
	"html"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// brewInstall stands in for `brew install` on Linux with an Intel processor. Its arguments are a formula and an empty folder.
const brewInstall = `require "digest"; require "fileutils"; require "pathname"
module OS; def self.linux? = true; def self.mac? = false; end
module Hardware; module CPU; def self.intel? = true; def self.arm? = false; end; end
class Pathname
  def install(files) = (mkpath; files.each { |f| FileUtils.mv(f, self/f.basename) })
end
class Formula
  STATED = {}
  %i[desc homepage version url sha256].each { |key| define_singleton_method(key) { |value| STATED[key] = value } }
  def buildpath = Pathname.pwd
  def bin = Pathname.new(ARGV[1])/"bin"
  def odie(message) = abort(message)
end

load ARGV[0]
Dir.chdir(ARGV[1])
system("curl", "-fsSL", "-A", "Homebrew/4.4.0 (Linux; x86_64 Debian) curl/8.5.0", "-o", "download", Formula::STATED[:url], exception: true)
abort "wrong digest" unless Digest::SHA256.file("download").hexdigest == Formula::STATED[:sha256]
Dir.mkdir("stage")
system("tar", "-xf", "download", "-C", "stage", "--strip-components=1", exception: true)
Dir.chdir("stage") { Rocket.new.install }
`

func TestTheFormulaOnThePageInstallsThroughTheGateway(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "ruby", "curl", "tar")
	g := startGitea(t)
	g.release("1.2")
	n, _ := startInstaller(t, g)

	session, id := n.SignIn(), regexp.MustCompile(`package=([\w-]+)`)
	page := "/releases/installer?package=" + id.FindStringSubmatch(session.Page("/packages/acme/file/rocket"))[1]

	var formula string
	harness.WaitFor(t, "the formula", func() error {
		_, rest, found := strings.Cut(session.Page(page), `<code id="formula">`)
		if formula, _, _ = strings.Cut(rest, "</code>"); !found {
			return errors.New("the page has none")
		}
		return nil
	})

	keg := t.TempDir()
	harness.Command(t, "ruby", "-e", brewInstall, writeTemp(t, "rocket.rb", html.UnescapeString(formula)), keg)
	assert.Equal(t, "1.2", strings.TrimSpace(harness.Command(t, filepath.Join(keg, "bin", "rocket"))))

	n.AwaitEvents()
	assert.Equal(t, 1, n.Count("select count(*) from events where counted and version = '1.2' and client = 'Homebrew'"), "counted downloads")
}
