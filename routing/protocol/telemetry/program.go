package telemetry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

// RecognizeProgram clears the Bot flag of an event, and corrects its client, if the apparent bot is the package's own program. A
// program called uptime-kuma is a monitor when it requests other projects' files, but not when it reports to its maintainer.
func RecognizeProgram(e *event.Event, p *catalog.Package, client useragent.Client) {
	if !e.Bot {
		return
	}

	program := useragent.Program(e.UserAgent)
	if program.Name == "" || !isOwnProgram(e, p, program, client) {
		return
	}

	e.Bot, e.Client, e.ClientVersion, e.ClientClass = false, program.Name, program.Version, ""
	if e.Platform == "" {
		e.Platform, e.Arch = program.Platform, cmp.Or(e.Arch, program.Arch)
	}
}

// isOwnProgram reports whether program is the software that the package p distributes. Real monitors and crawlers also request
// the package's URLs, but they have other names and send no data about an installation.
func isOwnProgram(e *event.Event, p *catalog.Package, program, client useragent.Client) bool {
	if isNamedLike(p, program.Name) || Installation(e, p.Telemetry) != "" {
		return true
	}

	// If only a word in its name made the client a bot, any variable is proof enough. A known bot may follow a URL that has
	// variables, so it must send its own version in a variable.
	if client.Guessed {
		return len(e.Variables) > 0
	}
	isItsVersion := func(value string) bool { return program.Version != "" && catalog.SameVersion(value, program.Version) }
	return isItsVersion(e.Version) || slices.ContainsFunc(e.Variables, func(v event.Variable) bool { return isItsVersion(v.Value) })
}

// isNamedLike reports whether a program's name equals the name of the package's owner, or is a part of the package's name.
func isNamedLike(p *catalog.Package, program string) bool {
	name := text.Letters(program)
	return name != "" && (strings.Contains(text.Letters(p.Name), name) || name == text.Letters(p.Owner))
}
