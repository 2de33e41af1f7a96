// Package manual serves the Markdown in docs as pages, and searches it.
//
// The same files are read on GitHub, so headings get GitHub's anchors, and links are relative paths of files. The
// manual has nothing about a gateway or its users, and needs no sign-in: those who can't sign in need it most.
package manual

import (
	"embed"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/docs"
	"github.com/tallygate/tallygate/ui/page"
)

// Templates has the template of the manual's pages.
//
//go:embed templates/*.gohtml
var Templates embed.FS

// root is the path of the manual on the admin pages.
const root = "/manual/"

// indexFile is the first page. Its links decide the order of the navigation.
const indexFile = "README.md"

// book is the rendered manual. It is immutable.
type book struct {
	chapters []chapter
	articles []*article // in the order of the chapters
}

// builtIn is rendered on first use, so that it doesn't delay the start of a node.
var builtIn = sync.OnceValues(func() (*book, error) { return readBook(docs.Files) })

func readBook(files fs.FS) (*book, error) {
	var articles []*article
	err := fs.WalkDir(files, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(file) != ".md" {
			return err
		}
		a, err := readArticle(files, file)
		articles = append(articles, a)
		return err
	})
	if err != nil {
		return nil, err
	}

	b := &book{chapters: arrange(articles)}
	for _, c := range b.chapters {
		b.articles = append(b.articles, c.Articles...)
	}
	return b, nil
}

// at returns the article with a path, or nil. A file's name leads to its article, too.
func (b *book) at(urlPath string) *article {
	if urlPath == root {
		return b.articles[0]
	}
	for _, a := range b.articles {
		if a.Href == urlPath || root+a.file == urlPath {
			return a
		}
	}
	return nil
}

// Register adds the manual and its pictures to mux.
func Register(mux *http.ServeMux, s *page.Site) {
	h := handler{s}
	mux.Handle("GET /manual/", s.Handler(h.article))
	mux.Handle("GET /manual/screenshots/{name}", s.Handler(h.picture))
}

type handler struct{ *page.Site }

type articlePage struct {
	page.Layout
	Article  *article
	Chapters []chapter
}

func (s handler) article(w http.ResponseWriter, r *http.Request) error {
	b, err := builtIn()
	if err != nil {
		return err
	}
	a := b.at(r.URL.Path)
	if a == nil {
		return page.ErrNotFound
	}

	user, _ := s.User(r)
	data := articlePage{Layout: s.Layout(r, user, a.Title, "manual"), Article: a, Chapters: b.chapters}
	data.Unlisted = true // every gateway has the same text
	return s.Render(w, r, http.StatusOK, "manual.gohtml", data)
}

func (handler) picture(w http.ResponseWriter, r *http.Request) error {
	picture, err := docs.Files.ReadFile(strings.TrimPrefix(r.URL.Path, root))
	if err != nil {
		return page.ErrNotFound
	}

	w.Header().Set("Content-Type", "image/png")
	w.Header().Set("Cache-Control", "public, max-age=3600")
	_, _ = w.Write(picture) // fails only when the browser has gone
	return nil
}
