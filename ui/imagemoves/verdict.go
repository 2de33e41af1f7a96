package imagemoves

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/routing/tools/imagemove"
	"github.com/tallygate/tallygate/ui/page"
)

// row is a verdict in words, with at most one action: help that unfolds, or a link.
type row struct {
	imagemove.Verdict
	To      string
	Text    string
	Warning string // about an image that is ready

	Action, Help, Href string
	Command            page.Command
}

func describe(v imagemove.Verdict) row {
	r := row{Verdict: v, To: imagemove.Location(v.Moved.Image)}
	next, old := imagemove.RegistryName(r.To), imagemove.RegistryName(v.Package.Image.Registry)
	help := func(action, text, command string) {
		r.Action, r.Help, r.Command = action, text, page.Command{ID: "command-" + v.Package.ID, Label: action + ": " + v.Package.Name, Text: command}
	}
	copyIt := func(first string) {
		help("How to copy it", first+"This copies all platforms and keeps the digests, unlike docker push:", v.CopyCommand())
	}
	edit := func() {
		r.Action, r.Href = "Edit the image", display.URL("/packages/edit", [][2]string{{"package", v.Package.ID}})
	}
	switch v.Obstacle {
	case "":
		r.Text = "all " + display.Number(v.Found) + " tags"
		if v.Found < 2 {
			r.Text = []string{"exists; no tag in use", "its only tag"}[v.Found]
		}
		if v.Uncompared > 0 {
			r.Warning = "The content of " + display.Plural(v.Uncompared, "tag", "tags") + " couldn’t be compared with " + old + ". "
		}
		if n := int64(len(v.Digests)); n > 0 {
			r.Warning += next + " lacks " + display.Plural(n, "digest", "digests") + " that clients pulled without a tag. Such pulls would fail."
			copyIt("")
		}
	case imagemove.NoImage:
		r.Text = next + " has no image " + v.Moved.Image.Repository + "."
		copyIt("")
	case imagemove.NoTags:
		r.Text = "The new registry has no tag " + some(v.Tags, "or") + "."
		if len(v.Has) > 0 && len(v.Has) <= named {
			r.Text += " It has " + some(v.Has, "and") + "."
		}
		if v.Err != nil {
			r.Text += " " + old + " can’t be checked for the pulled tags."
		}
		copyIt("")
	case imagemove.OtherContent:
		r.Text = next + " has a different digest for " + some(v.Tags, "and") + " than " + old + ", so clients would get something else."
		copyIt("This replaces these tags at " + next + ". If the difference is intended, change the registry under Edit instead. ")
	case imagemove.NoPlatforms:
		r.Text = next + " lacks the images of some platforms of " + some(v.Tags, "and") + ", so pulls for these would fail."
		copyIt("")
	case imagemove.NotPublic:
		r.Text = next + " denies access. The image is private there, or missing."
		copyIt("Clients pull it without a password, so make it public at " + next + ". If it is missing, copy it first. ")
	case imagemove.NoPassword:
		r.Text = "The image needs a password, and " + v.Package.Owner + " hasn’t stored one that " + next + " accepts for it."
		command := "tallygate credential set --registry " + shell.Quote(v.Moved.Image.Registry) + " --owner " + v.Package.Owner + " --username NAME --password-stdin"
		if v.Moved.Image.ServeStored {
			command += " --serve-private"
		}
		help("Enter a password", "An operator can store it with:", command)
		r.Command.Hint = "Replace NAME with the username at " + next + ". The command reads the password from standard input."
	case imagemove.Limited:
		r.Text = "Not checked: the rate limit of " + next + " was reached. Check again later."
	case imagemove.Unreachable:
		r.Text = "Not checked. " + page.Sentence("", strings.ReplaceAll(v.Err.Error(), "the registry of this image", "the new registry"))
	case imagemove.OutOfTime:
		r.Text = "Not checked in time. Move the images that are ready, then check the rest."
	case imagemove.TooManyTags:
		r.Text = "Not checked: " + display.Number(imagemove.MaxTags) + " or more of its tags were pulled."
		edit()
	case imagemove.Copies:
		r.Text = "Its failover registries or mirrors would be asked for the new name, or over a different protocol."
		edit()
	}
	return r
}

// named is the number of tags that a sentence names.
const named = 4

// some lists the first few tags.
func some(tags []string, last string) string {
	if rest := len(tags) - named; rest > 0 {
		tags = append(slices.Clip(tags[:named]), display.Number(int64(rest))+" more")
	}
	return display.Enumerate(tags, last)
}
