package releases

import "regexp"

// MovingImageTagPattern is a regular expression for image tags that move from release to release although they may contain three
// numbers: the 12.1.0 of latest-cuda-12.1.0 belongs to the variant. After the name of any other channel, the numbers must follow a
// word that can only mean a runtime, because stable-1.4.2, main-slim-1.4.2 and edge-node-1.4.2 do name a release.
const MovingImageTagPattern = `^latest|^(stable|lts|main|master|edge|nightly|dev)([-_][a-z]+)*` +
	`[-_](cuda|rocm|python|jdk|php|ruby)[-_][0-9]+[.][0-9]+[.][0-9]`

var movingImageTag = regexp.MustCompile(MovingImageTagPattern)

// IsMovingImageTag reports whether an image's tag matches [MovingImageTagPattern].
func IsMovingImageTag(tag string) bool { return movingImageTag.MatchString(tag) }
