package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestHelpIsGroupedByTask(t *testing.T) {
	_, commands, _ := runCLI(t, "--help")
	if strings.Contains(commands, "\nCommands:") || !strings.Contains(commands, "tallygate login get.acme.org") {
		t.Errorf("a command has no group, or the examples are missing:\n%s", commands)
	}

	_, settings, _ := runCLI(t, "run", "--help")
	var names []string
	for _, match := range regexp.MustCompile(`(?m)^ {2,6}--([a-z-]+)`).FindAllStringSubmatch(settings, 5) {
		names = append(names, match[1])
	}
	if !slices.Equal(names, settingGroups[0].names) {
		t.Errorf("the settings begin with %v", names)
	}
	if _, other, found := strings.Cut(settings, "Other settings:"); found {
		t.Errorf("add these to settingGroups:%s", other)
	}
}

func TestHelpOmitsEmptyDefaults(t *testing.T) {
	_, help, _ := runCLI(t, "import", "--help")
	if help = strings.Join(strings.Fields(help), " "); strings.Contains(help, "Default: . ") || !strings.Contains(help, "Default: temporary ones") {
		t.Error(help)
	}
}
