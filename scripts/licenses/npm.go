package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// shippedTools are the development dependencies that leave data or code in what `make ui` builds.
var shippedTools = []string{"esbuild", "i18n-iso-countries", "world-atlas"}

// npmParts returns the packages from which the scripts, styles, logos and the map are built.
func npmParts() ([]part, error) {
	var lock struct {
		Packages map[string]struct {
			Version string
			Dev     bool
		}
	}
	if err := readJSON("ui/package-lock.json", &lock); err != nil {
		return nil, err
	}

	var parts []part
	for _, folder := range slices.Sorted(maps.Keys(lock.Packages)) {
		locked := lock.Packages[folder]
		name, isDependency := strings.CutPrefix(folder, "node_modules/")
		isShipped := !locked.Dev || slices.Contains(shippedTools, name)
		if !isDependency || !isShipped {
			continue
		}

		notices, err := libraryNotices(os.DirFS("ui/"+folder), nil)
		if err != nil {
			return nil, fmt.Errorf("npm package in ui/%s: %w", folder, err)
		}
		if name == "simple-icons" {
			logos, err := logoLicenses("ui/" + folder + "/data/simple-icons.json")
			if err != nil {
				return nil, err
			}
			notices = append(notices, logos)
		}
		parts = append(parts, part{name: "npm package " + name + " " + locked.Version, notices: notices})
	}
	return parts, nil
}

// forbidsOurUse matches the licenses of the logos that ui/badge/logos.mjs leaves out: they forbid commercial use or changes.
var forbidsOurUse = regexp.MustCompile(`(?i)\b(nc|nd)\b`)

// logoLicenses credits the logos that the license of Simple Icons doesn't cover.
func logoLicenses(file string) (notice, error) {
	var logos []struct {
		Title, Source string
		License       struct{ Type, URL string }
	}
	if err := readJSON(file, &logos); err != nil {
		return notice{}, err
	}

	var text strings.Builder
	text.WriteString("Simple Icons has redrawn these logos in one color. Each has its own license.\n")
	for _, logo := range logos {
		if logo.License.Type != "" && !forbidsOurUse.MatchString(logo.License.Type+" "+logo.License.URL) {
			license := cmp.Or(logo.License.URL, "https://spdx.org/licenses/"+logo.License.Type)
			fmt.Fprintf(&text, "\n%s\n  License: %s\n  Source: %s", logo.Title, license, logo.Source)
		}
	}
	return notice{"logos with their own licenses", text.String()}, nil
}

func readJSON(file string, value any) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, value); err != nil {
		return fmt.Errorf("read %s: %w", file, err)
	}
	return nil
}
