package pagetest

import (
	"html/template"
	"net/http"
	"sync"
	"sync/atomic"
	"text/template/parse"

	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/front"
	"github.com/tallygate/tallygate/ui/operate"
	"github.com/tallygate/tallygate/ui/page"
)

// newWatched is like ui.New, but calls executed with the name of each template that is executed.
func newWatched(opts ui.Options, executed func(name string)) http.Handler {
	onExecute.Store(&executed)
	opts.Templates = watchedSet()
	return ui.New(opts)
}

// registerWatchedStatus does the same for ui.RegisterStatus.
func registerWatchedStatus(mux *http.ServeMux, opts operate.StatusOptions, executed func(name string)) {
	onExecute.Store(&executed)
	operate.RegisterStatus(mux, page.New(page.Options{}, nil, watchedSet()), opts)
}

// newWatchedFront does the same for ui.NewFront.
func newWatchedFront(opts front.Options, executed func(name string)) *front.Pages {
	onExecute.Store(&executed)
	return front.New(page.New(page.Options{}, nil, watchedSet()), opts)
}

// onExecute is called by watched templates.
var onExecute atomic.Pointer[func(name string)]

// watchedSet parses the templates once, because tests open hundreds of pages with them.
var watchedSet = sync.OnceValue(func() *template.Template {
	set := ui.ParseTemplates().Funcs(template.FuncMap{
		"executed": func(name string) string {
			(*onExecute.Load())(name)
			return ""
		},
	})
	for _, t := range set.Templates() {
		if t.Tree == nil || parse.IsEmptyTree(t.Tree.Root) {
			continue
		}
		call := template.Must(template.New("").Funcs(template.FuncMap{"executed": func(string) string { return "" }}).
			Parse(`{{executed "` + t.Name() + `"}}`))
		t.Tree.Root.Nodes = append(call.Tree.Root.Nodes, t.Tree.Root.Nodes...)
	}
	return set
})

// templateNames lists the templates that have content.
func templateNames() []string {
	var names []string
	for _, t := range ui.ParseTemplates().Templates() {
		if t.Tree != nil && !parse.IsEmptyTree(t.Tree.Root) {
			names = append(names, t.Name())
		}
	}
	return names
}
