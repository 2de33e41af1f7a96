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

// arrange groups the articles into chapters for the navigation. The index comes first. Each of its headings becomes a chapter with
// the articles that are first linked under that heading. Articles linked only from the index's introduction directly follow the
// index, and articles that it doesn't link to come last.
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
