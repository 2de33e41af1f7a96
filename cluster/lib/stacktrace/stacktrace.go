// Package stacktrace returns the source lines of a panic, for logs. [runtime/debug.Stack] also
// prints function arguments in hexadecimal, which can include a client's address if a function
// takes it by value.
package stacktrace

import (
	"fmt"
	"runtime"
	"strings"
)

// maxDepth is how many functions are named. A request goes through some dozens.
const maxDepth = 100

// Stack names the functions that are being called in this goroutine, innermost first, with
// the lines that they have reached.
func Stack() string {
	callers := make([]uintptr, maxDepth)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	var out strings.Builder
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		fmt.Fprintf(&out, "%s\n\t%s:%d\n", f.Function, f.File, f.Line)
	}
	return out.String()
}
