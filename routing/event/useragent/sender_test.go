package useragent

import (
	"testing"

	"github.com/tallygate/tallygate/routing/event"
)

// The User-Agents were captured on a desktop and with the environment of GitHub Actions
// (CI=true, GITHUB_ACTIONS=true). Some are from the clients' source.
func TestSender(t *testing.T) {
	clients := New()
	for _, tt := range []struct{ agent, network, want string }{
		{`pip/23.2.1 {"ci":true,"cpu":"x86_64","installer":{"name":"pip","version":"23.2.1"},"system":{"name":"Linux"}}`, "", event.Automation},
		{`pip/23.2.1 {"ci":null,"cpu":"x86_64","installer":{"name":"pip","version":"23.2.1"},"system":{"name":"Linux"}}`, "", event.Person},
		{`pip/23.2.1 {"ci":null,"cpu":"x86_64","installer":{"name":"pip","version":"23.2.1"},"system":{"name":"Linux"}}`, "hosting", event.Automation},
		{`pip/1.5.6 CPython/2.7.9 Linux/3.16.0-4-amd64`, "", ""},
		{`uv/0.4.18 {"installer":{"name":"uv","version":"0.4.18"},"python":"3.12.7","system":{"name":"Linux","release":"6.8.0"},"cpu":"aarch64","ci":true}`, "", event.Automation},
		{`uv/0.4.18 {"installer":{"name":"uv","version":"0.4.18"},"python":"3.12.7","system":{"name":"Linux","release":"6.8.0"},"cpu":"aarch64","ci":null}`, "", event.Person},
		{`uv/0.1.5`, "", ""},
		{`pdm/2.20.1 CPython/3.12.7`, "", ""},
		{`npm/11.19.1 node/v20.20.2 linux x64 workspaces/false ci/github-actions`, "isp", event.Automation},
		{`npm/11.19.1 node/v20.20.2 linux x64 workspaces/false ci/gitlab-ci`, "", event.Automation},
		{`npm/11.19.1 node/v20.20.2 linux x64 workspaces/false ci/jenkins`, "", event.Automation},
		{`npm/11.19.1 node/v20.20.2 linux x64 workspaces/false`, "", event.Person},
		{`yarn/1.22.19 npm/? node/v16.20.0 darwin arm64`, "", ""},
		{`bundler/2.3.15 rubygems/3.3.15 ruby/3.1.2 (x86_64-pc-linux-gnu) command/install options/no_install,retry ci/github,ci 7c46e74f562d1860`, "", event.Automation},
		{`bundler/2.3.15 rubygems/3.3.15 ruby/3.1.2 (x86_64-pc-linux-gnu) command/install options/no_install,retry b5b48f080df14913`, "", event.Person},
		{`Ruby, RubyGems/3.3.15 x86_64-linux Ruby/3.1.2 (2022-04-12 patchlevel 20)`, "", ""},
		{`Composer/2.5.5 (Linux; 6.18.44; PHP 8.2.37; streams; CI)`, "", event.Automation},
		{`Composer/2.5.5 (Linux; 6.18.44; PHP 8.2.37; streams)`, "", event.Person},
		{`Debian APT-HTTP/1.3 (3.2.0) non-interactive`, "", event.Automation}, // run by a systemd unit
		{`Debian APT-HTTP/1.3 (2.6.1)`, "", ""},
		{`cargo/1.95.0 (f2d3ce0bd 2026-03-21)`, "", ""},
		{`git/2.39.5`, "", ""},
		{`skopeo/1.9.3`, "", ""},
		{`Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0`, "hosting", event.Person},
		{`github-camo (4b76e509)`, "hosting", event.Person},
		{`curl/8.5.0`, "", ""},
		{`curl/8.5.0`, "isp", event.Person},
		{`curl/8.5.0`, "hosting", event.Automation},
		{`curl/8.5.0`, "business", ""},
		{`Go-http-client/1.1`, "", ""},     // go list
		{`python-requests/2.28.1`, "", ""}, // poetry lock
		{`python-requests/2.28.1`, "hosting", event.Automation},
		{`trivy/0.58.0`, "", event.Automation},
		{`RenovateBot/37.61.4 (https://github.com/renovatebot/renovate)`, "isp", event.Automation},
		{`actions/tool-cache`, "", event.Automation},
		{`bandersnatch/6.5.0 (cpython 3.12.0-final0, Linux x86_64)`, "", event.Automation},
		{`Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)`, "", event.Automation},
		{`Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) HeadlessChrome/148.0.0.0 Safari/537.36`, "", event.Automation},
		{``, "isp", ""},
	} {
		c := clients.Recognize(tt.agent)
		e := &event.Event{UserAgent: tt.agent, Client: c.Name, ClientClass: string(c.Class), Variables: c.Extra, NetworkType: tt.network}
		if got := Sender(e); got != tt.want {
			t.Errorf("%s on a network of type %q: got %q, want %q", tt.agent, tt.network, got, tt.want)
		}
	}
}
