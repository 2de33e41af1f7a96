package install

import (
	"regexp"
	"strings"
)

var (
	// versionOnward matches a dotted version and everything after it in a file name. The version needn't follow a separator, as
	// in rocket1.2.
	versionOnward = regexp.MustCompile(`(^v|[_.-]v)?\d+\.\d.*`)
	// afterCommand matches the words in a file name that can't be part of the command's name, and so mark its end. [Command] also
	// stops at the name of a system.
	afterCommand = regexp.MustCompile(`^(unknown|pc|bin|binary|portable|latest|exe|v?\d+)$`)
	commandText  = regexp.MustCompile(`^[a-z0-9][a-z0-9._+-]*$`)
)

// Command returns the part of a build's file name before the version and the system, in lower case: shfmt for shfmt_v3.8_linux_amd64.
// It returns "" if the file name begins with the project's name, or if that part isn't a valid command name.
func Command(project, file string) string {
	projectWords := word.FindAllString(strings.ToLower(project), -1)
	b, _ := parseName(projectWords, file)
	whole := strings.TrimSuffix(strings.ToLower(file[strings.LastIndexByte(file, '/')+1:]), b.format)
	name := versionOnward.ReplaceAllString(whole, "")

	for _, text := range []string{whole, name} { // the project's name may end with a digit, or the version may follow directly
		if _, ok := cutProject(word.FindAllString(text, -1), projectWords); ok {
			return ""
		}
	}

	end := 0
	for _, at := range word.FindAllStringIndex(name, -1) {
		w := name[at[0]:at[1]]
		if namesSystem(w) || afterCommand.MatchString(w) {
			break
		}
		end = at[1]
	}
	return commandText.FindString(name[:end])
}
