package releases

import "regexp"

// MovingImageTagPattern is a regular expression for image tags that move from release to release although they may contain three
// numbers: the 12.1.0 of latest-cuda-12.1.0 belongs to the variant. After the name of any other channel, the numbers must follow a
// word that can only mean a runtime, because stable-1.4.2, main-slim-1.4.2 and edge-node-1.4.2 do name a release. The words
// in between may end in a number, as arm64 and ubuntu22.04 do, but v1.4.2 is a version.
const MovingImageTagPattern = `^latest|^(stable|lts|main|master|edge|nightly|dev)([-_][a-z]{2,}[0-9.]*)*` +
	`[-_](cuda|rocm|python|jdk|php|ruby)[-_][0-9]+[.][0-9]+[.][0-9]`

var movingImageTag = regexp.MustCompile(MovingImageTagPattern)

// IsMovingImageTag reports whether an image's tag matches [MovingImageTagPattern].
func IsMovingImageTag(tag string) bool { return movingImageTag.MatchString(tag) }
