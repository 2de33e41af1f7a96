package manual

import (
	"slices"
	"strings"
)

// chapter is a group of the navigation. The first one has no title.
type chapter struct {
	Title    string
	Articles []*article
}

// arrange returns the navigation: the index, then the articles under the headings where the index first links
// to them, then all others. Links in the introduction of the index count only for articles that no heading has.
func arrange(articles []*article) []chapter {
	unlisted := slices.Clone(articles)
	take := func(links []string) (taken []*article) {
		for _, link := range links {
			href, _, _ := strings.Cut(link, "#")
			if i := slices.IndexFunc(unlisted, func(a *article) bool { return a.Href == href }); i >= 0 {
				taken = append(taken, unlisted[i])
				unlisted = slices.Delete(unlisted, i, i+1)
			}
		}
		return taken
	}

	chapters := []chapter{{Articles: take([]string{root})}}
	for _, index := range chapters[0].Articles {
		var introduction []string
		for _, s := range index.Sections {
			if s.Level == 1 {
				introduction = s.links
				continue
			}
			chapters = append(chapters, chapter{s.Title, take(s.links)})
		}
		chapters[0].Articles = append(chapters[0].Articles, take(introduction)...)
	}

	chapters = append(chapters, chapter{"More", unlisted})
	return slices.DeleteFunc(chapters, func(c chapter) bool { return len(c.Articles) == 0 })
}
