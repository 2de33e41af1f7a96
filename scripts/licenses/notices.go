package main

import (
	"errors"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	sourceName  = regexp.MustCompile(`\.(go|[sS]|c|cc|cpp|h|hpp|sh|js)$`)
	licenseName = regexp.MustCompile(`(?i)^(\w+[-_])?((un)?licen[cs]es?|copying)([-_./]|$)`)
	noticeName  = regexp.MustCompile(`(?i)^(notices?|patents|copyright|disclaimer|third[-_]?party)([-_.]|$)`)

	comment     = regexp.MustCompile(`(?m)^[ \t]*/\*(?s:.*?)\*/|(?:^[ \t]*//.*\n[\r\n]*)+`) // empty lines may separate a license's paragraphs
	commentMark = regexp.MustCompile(`(?m)^[ \t]*(/\*+|//+|\*+/?) ?|\*+/`)
	legalWord   = regexp.MustCompile(`(?i)copyright|licen[cs]e|permission|redistribut|warrant|liab(le|ility)|notice`)
)

// grants begin the MIT, BSD, ISC and zlib licenses.
var grants = []string{"Permission is hereby granted", "Redistribution and use", "Permission to use, copy", "Permission is granted to anyone"}

// libraryNotices returns the notices that apply to the given files of a library. It looks in the files' comments, in their folders
// and in all parent folders. It fails if the library's root has no license.
func libraryNotices(library fs.FS, files []string) ([]notice, error) {
	folders := []string{"."}
	for _, file := range files {
		for folder := path.Dir(file); !slices.Contains(folders, folder); folder = path.Dir(folder) {
			folders = append(folders, folder)
		}
	}

	var notices []notice
	for _, folder := range folders {
		found, err := folderNotices(library, folder)
		if err != nil {
			return nil, err
		}
		notices = append(notices, found...)
	}

	isLicense := func(n notice) bool { return licenseName.MatchString(n.name) && words(n.text) != "" }
	if !slices.ContainsFunc(notices, isLicense) {
		return nil, errors.New("has no license file, so it can't be distributed: use a version that has one, or another library")
	}
	return appendComments(notices, library, files)
}

// folderNotices reads the files with notices in a folder, and in its folder LICENSES (https://reuse.software).
func folderNotices(library fs.FS, folder string) ([]notice, error) {
	entries, err := fs.ReadDir(library, folder)
	if err != nil {
		return nil, err
	}

	var notices []notice
	for _, entry := range entries {
		name := path.Join(folder, entry.Name())
		isNotice := licenseName.MatchString(entry.Name()) || noticeName.MatchString(entry.Name()) || path.Base(folder) == "LICENSES"

		switch {
		case entry.IsDir() && entry.Name() == "LICENSES":
			found, err := folderNotices(library, name)
			if err != nil {
				return nil, err
			}
			notices = append(notices, found...)
		case isNotice && !entry.IsDir() && !sourceName.MatchString(name):
			text, err := fs.ReadFile(library, name)
			if err != nil {
				return nil, err
			}
			notices = append(notices, notice{name, string(text)})
		}
	}
	return notices, nil
}

// appendComments adds the licenses in the comments of source files, unless notices has them already. Code that a library
// took from another often has its license only there.
func appendComments(notices []notice, library fs.FS, files []string) ([]notice, error) {
	var known string
	for _, n := range notices {
		known += words(n.text)
	}

	for _, file := range files {
		if !sourceName.MatchString(file) {
			continue
		}
		source, err := fs.ReadFile(library, file)
		if err != nil {
			return nil, err
		}

		for _, text := range licenseComments(string(source)) {
			if !strings.Contains(known, words(text)) {
				notices = append(notices, notice{file, text})
				known += words(text)
			}
		}
	}
	return notices, nil
}

// licenseComments returns the comments that grant a license, without the paragraphs before and after it.
func licenseComments(source string) []string {
	if !hasGrant(source) {
		return nil // saves most of the time
	}

	var texts []string
	for _, c := range comment.FindAllString(source, -1) {
		if hasGrant(c) {
			texts = append(texts, legalParagraphs(tidy(commentMark.ReplaceAllString(c, ""))))
		}
	}
	return texts
}

func hasGrant(text string) bool {
	return slices.ContainsFunc(grants, func(grant string) bool { return strings.Contains(text, grant) })
}

// legalParagraphs returns a text from its first to its last paragraph with a legal term.
func legalParagraphs(text string) string {
	paragraphs := strings.Split(text, "\n\n")
	first := slices.IndexFunc(paragraphs, legalWord.MatchString)
	if first < 0 {
		return ""
	}

	last := len(paragraphs) - 1
	for !legalWord.MatchString(paragraphs[last]) {
		last--
	}
	return strings.Join(paragraphs[first:last+1], "\n\n")
}
