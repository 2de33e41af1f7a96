package latest

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

var tagLink = regexp.MustCompile(`href="([^"]+/releases/tag/[^"]+)"`)

const (
	maxReleases = 4  // how many older releases are tried if the newest lacks the file
	maxPages    = 10 // how many of the host's release pages are read; GitHub shows 10 releases per page
)

// project identifies where a file's host publishes its versions: as releases, or else in a text file.
type project struct {
	releases.Product
	text string // URL of the text file
}

// key identifies a project. Products that share a repository differ in their tags.
func (p *project) key() string {
	return cmp.Or(p.text, string(p.Project)+" "+p.Before+" "+p.After)
}

// projectOf returns the project of a file. If the URL doesn't point to a release at a supported kind of host, the version is
// expected in a text file, latest.txt, next to the first part of the URL that contains the version.
func projectOf(f file) (p project, err error) {
	var tag string
	if p.Project, tag, _ = releases.LocateRelease(string(f)); p.Project == "" {
		return textFile(f), nil
	}
	found := false
	if p.Before, p.After, found = strings.Cut(tag, placeholder); !found {
		return project{}, errors.New("the tag of the release doesn't depend on the version")
	}
	return p, nil
}

func textFile(f file) project {
	before, _, _ := strings.Cut(string(f), placeholder)
	slash := strings.LastIndexByte(before, '/') + 1
	return project{releases.Product{Before: before[slash:]}, before[:slash] + "latest.txt"}
}

// HasReleases reports whether the newest version of a file is known without a latest.txt. It
// takes the outgoing URL of a route.
func HasReleases(outgoing string) bool {
	p, err := projectOf(file(strings.NewReplacer("{version}", placeholder, "{+version}", placeholder).Replace(outgoing)))
	return err == nil && p.text == ""
}

// lookup returns the newest version of a file, or "" if its host lists none. It returns [Name] if the host serves the file under
// the literal version "latest". It skips releases that lack the file, which may not be uploaded yet. The parameter "known" is the
// result of the previous lookup, or "".
func (v *Versions) lookup(ctx context.Context, f file, known string) (string, error) {
	p, err := projectOf(f)
	if err != nil {
		return "", err
	}
	if strings.Contains(strings.ToUpper(p.text+string(p.Project)), anyValue) {
		return "", ErrNone
	}
	tag, err := v.newest(ctx, &p)
	if err == nil && tag == "" && p.text == "" { // other hosts have directories called archive, too
		p = textFile(f)
		tag, err = v.newest(ctx, &p)
	}
	if err != nil || tag == "" {
		return "", err
	}
	newest := p.Version(tag)
	if p.Project.OnGitLab() && newest != "" {
		// GitLab's latest release may be a pre-release, or planned for a future date.
		released, err := v.releases(ctx, &p)
		switch {
		case err != nil:
			return "", err
		case released != nil:
			newest = cmp.Or(append(released, "")...)
		case versioning.IsPreRelease(newest): // there is no feed, as in GitLab before version 17
			newest = ""
		}
	}
	if p.text == "" && (newest == "" || strings.TrimSuffix(p.Before, "v") != "") {
		highest, err := v.highest(ctx, &p, f, known)
		if err != nil && newest == "" {
			return "", err
		}
		if versioning.Compare(highest, newest) > 0 {
			newest = highest
		}
	}
	if p.text == "" && !v.followsHost && isPreRelease(newest) {
		stable, err := v.stableBefore(ctx, &p, newest, known)
		if err != nil {
			return "", err
		}
		newest = cmp.Or(stable, newest)
	}

	marked := newest
	if newest != "" {
		newest = v.release(ctx, &p, f, newest)
	}
	if newest != "" && newest == known {
		return known, nil
	}
	if strings.Contains(string(f), anyValue) {
		if newest != "" || p.text != "" {
			return newest, nil
		}
		versions, err := v.releases(ctx, &p)
		return cmp.Or(append(versions, "")...), err
	}
	versions := []string{Name}
	if newest != "" {
		versions = append(versions, newest)
	}
	if p.text != "" { // latest.txt may contain the tag, such as v1.2, instead of the version
		versions = append(versions, strings.TrimPrefix(newest, "v"))
	}
	if found, err := v.first(ctx, f, versions); err != nil || found != "" || p.text != "" {
		return found, err
	}
	if versions, err = v.releases(ctx, &p); err != nil {
		return "", err
	}
	versions = versions[slices.Index(versions, newest)+1:] // skip releases that rank above the host's latest
	found, err := v.first(ctx, f, versions[:min(len(versions), maxReleases)])
	if found == "" && err == nil && marked != newest { // the file may be new in a release that isn't complete yet
		found, err = v.first(ctx, f, []string{marked})
	}
	if found == "" && err == nil {
		// The feed lists only recent releases, and all of them may belong to the repository's other products.
		for _, version := range []string{known, v.sibling(f)} {
			if found == "" && err == nil && version != "" && version != Name {
				found, err = v.first(ctx, f, []string{version})
			}
		}
	}
	return found, err
}

// first returns the first of the given versions for which the host has the file, or "".
func (v *Versions) first(ctx context.Context, f file, versions []string) (string, error) {
	for _, version := range versions {
		answer, err := v.client.Check(ctx, f.at(version))
		if err == nil {
			err = releases.Failure(answer.Status)
		}
		if err != nil {
			return "", err
		}
		if answer.Served() || answer.RedirectErr != nil { // clients may reach the host's storage although this node doesn't
			return version, nil
		}
	}
	return "", nil
}

// newest returns the tag of the latest release, or "" if the project has no releases.
func (v *Versions) newest(ctx context.Context, p *project) (string, error) {
	if p.text != "" {
		text, err := releases.ReadText(ctx, v.client, p.text, 1<<10)
		text, _, _ = strings.Cut(strings.TrimSpace(text), "\n")
		if text = strings.TrimSpace(text); !versioning.IsVersion(text) {
			return "", err
		}
		return p.Before + strings.TrimPrefix(text, p.Before), err
	}
	return p.Project.Marked(ctx, v.client)
}

// highest returns the highest version of a product that shares its repository with others, or else "". The release that such a
// repository calls the latest may belong to any product, and is often just the most recently published.
func (v *Versions) highest(ctx context.Context, p *project, f file, known string) (string, error) {
	tags, _, err := p.Project.Feed(ctx, v.client, time.Now())
	if err != nil || !p.Shares(tags) {
		return "", err
	}
	versions := p.Versions(tags)
	// The feed contains only recent releases. The host's HTML pages go back further but are large, so avoid reading them if a
	// version is already known.
	if known != "" && known != Name {
		if len(versions) == 0 || versioning.Compare(known, versions[0]) > 0 && !strings.Contains(string(f), anyValue) && !v.lacks(ctx, f, known) {
			return known, nil
		}
	}
	return v.searchPages(ctx, p, tags, func(tags []string) string { return cmp.Or(p.Versions(tags)...) })
}

// isPreRelease reports whether a version, which may be a whole tag, has the name of a pre-release.
func isPreRelease(version string) bool {
	_, version = versioning.SplitTag(version)
	return versioning.IsPreRelease(version)
}

// stableBefore returns the highest stable version below a pre-release that the host calls the latest, or "".
func (v *Versions) stableBefore(ctx context.Context, p *project, pre, known string) (string, error) {
	tags, _, feedErr := p.Project.Feed(ctx, v.client, time.Now())

	// If the route adds no prefix to the tag, its versions are whole tags, which may belong to other products.
	prefix, limit := versioning.SplitTag(pre)
	choose := func(tags []string) (chosen string) {
		highest := ""
		for _, version := range p.Versions(tags) {
			product, numbers := versioning.SplitTag(version)
			if product == prefix && versioning.Compare(numbers, highest) > 0 && versioning.Compare(numbers, limit) < 0 {
				chosen, highest = version, numbers
			}
		}
		return chosen
	}

	if known != "" && !isPreRelease(known) { // avoid reading the host's release pages, which are large
		return choose(append(tags, p.Before+known+p.After)), feedErr
	}

	stable, err := v.searchPages(ctx, p, tags, choose)
	if stable == "" {
		return "", cmp.Or(err, feedErr)
	}
	return stable, nil
}

// searchPages reads the host's release pages one by one and appends their tags to tags, until choose finds a version. It returns
// that version, or "".
func (v *Versions) searchPages(ctx context.Context, p *project, tags []string, choose func(tags []string) string) (string, error) {
	list := p.Project.Page()
	for n := 1; choose(tags) == "" && n <= maxPages; n++ {
		page, err := releases.ReadText(ctx, v.client, list+"?page="+strconv.Itoa(n), releases.MaxPage)
		links := tagLink.FindAllStringSubmatch(page, -1)
		if err != nil || links == nil {
			return "", err
		}

		for _, link := range links {
			// Release notes also link to other repositories.
			at, _, _ := strings.Cut(link[1], "/tag/")
			if strings.HasSuffix(strings.ToLower(list), strings.ToLower(at)) {
				tags = append(tags, releases.TagOf(link[1]))
			}
		}
	}
	return choose(tags), nil
}

// releases returns the versions in the feed of a project, the highest first. It returns nil if there is no feed.
func (v *Versions) releases(ctx context.Context, p *project) ([]string, error) {
	tags, _, err := p.Project.Feed(ctx, v.client, time.Now())
	if tags == nil {
		return nil, err
	}
	return append([]string{}, p.Versions(tags)...), err
}
