// Command licenses writes the file that `tallygate licenses` prints. Run it with `make licenses`.
//
// It reads the notices of Go modules and npm packages from their sources. All other notices are checked in, in the folder "kept",
// because their sources are either unavailable during a build or differ between machines.
//
// Tools such as go-licenses look at one platform at a time, and at neither comments, Go itself nor C libraries.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
)

const noticesFile = "node/licenses/NOTICES.txt"

func main() {
	check := flag.Bool("check", false, "write nothing, and fail if "+noticesFile+" is stale")
	source := flag.String("scan", "", "print the notices in this `folder` of sources, for a file in "+keptFolder)
	flag.Parse()

	var err error
	if *source != "" {
		err = scan(os.Stdout, os.DirFS(*source))
	} else {
		err = run(*check)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "licenses:", err)
		os.Exit(1)
	}
}

func run(check bool) error {
	parts, err := collect()
	if err != nil {
		return err
	}

	document := render(parts)
	if !check {
		return os.WriteFile(noticesFile, []byte(document), 0o644)
	}

	committed, err := os.ReadFile(noticesFile)
	if err != nil {
		return err
	}
	if string(committed) != document {
		return fmt.Errorf("%s is stale: run 'make licenses', and commit the result", noticesFile)
	}
	return nil
}

// collect returns the parts of all released binaries. The working directory must be the repository's root.
func collect() ([]part, error) {
	modules, err := linkedModules()
	if err != nil {
		return nil, err
	}

	kept, keptErr := keptParts()
	scripts, scriptsErr := npmParts()
	libraries, librariesErr := moduleParts(modules)
	if err := errors.Join(keptErr, scriptsErr, librariesErr); err != nil {
		return nil, err
	}
	return slices.Concat(kept, scripts, libraries), checkKept(kept, modules)
}
