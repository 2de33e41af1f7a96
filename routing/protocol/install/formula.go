package install

import (
	_ "embed"
	"regexp"
	"strings"
)

//go:embed formula.rb
var formulaScript string

// FormulaInstall is the body of the method "install" of a Homebrew formula. It picks the files of a download by the same rules as
// install.sh, and needs the program's name in the variable "program", and the names of further programs in "programs".
var FormulaInstall = strings.NewReplacer(patterns(" |\n  ")...).Replace(formulaScript)

// formulaWord matches a word in the name of a formula.
var formulaWord = regexp.MustCompile(`[a-z0-9]+`)

var digitNames = strings.Fields("zero one two three four five six seven eight nine")

// FormulaName converts any package name to a valid name for a Homebrew formula. It also returns the class name that Homebrew
// expects in that formula's file.
func FormulaName(packageName string) (name, class string) {
	name = strings.Join(formulaWord.FindAllString(strings.ToLower(packageName), -1), "-")
	switch {
	case name == "":
		name = "program"
	case name[0] <= '9': // a class can't begin with a digit
		name = digitNames[name[0]-'0'] + name[1:]
	case name == "formula", name == "hardware": // the class would shadow a Homebrew class that the formula uses
		name += "-cli"
	}

	for word := range strings.SplitSeq(name, "-") {
		class += strings.ToUpper(word[:1]) + word[1:]
	}
	return name, class
}
