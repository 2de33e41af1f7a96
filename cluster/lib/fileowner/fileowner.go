// Package fileowner names the users of files and of this process, for messages.
package fileowner

import (
	"os"
	"os/user"
	"strconv"
)

// Self returns the user who runs this process.
func Self() string { return nameOf(os.Geteuid()) }

// Other returns the owner of a file if that is not [Self], or else "".
func Other(path string) string {
	id, ok := idOf(path)
	if !ok || id == os.Geteuid() {
		return ""
	}
	return nameOf(id)
}

// nameOf returns a user's name, or the ID if it has none, as in containers. chown takes both.
func nameOf(id int) string {
	if u, err := user.LookupId(strconv.Itoa(id)); err == nil {
		return u.Username
	}
	return strconv.Itoa(id)
}
