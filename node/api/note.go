package api

import (
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Note is a remark about one day, which charts show.
type Note struct {
	ID     string `json:"id"`
	Date   string `json:"date" format:"date"`
	Text   string `json:"text"`
	Shared bool   `json:"shared" doc:"Whether share links also show the note, to anyone who has one"`
}

// NoteBody is the request body to create or update a note.
type NoteBody struct {
	Date   string `json:"date,omitempty" doc:"Day that the note is about, such as 2026-11-30"`
	Text   string `json:"text,omitempty"`
	Shared bool   `json:"shared,omitempty" doc:"Whether share links also show the note, to anyone who has one"`
}

func (a *API) notes() {
	notesOf(a, packages, operation{subject: ofPackage, path: packagePath + "/notes"}, "Package",
		func(p *catalog.Package) *[]catalog.Note { return &p.Notes })
	notesOf(a, organization, operation{subject: ofOrganization, path: organizationPath + "/notes"}, "Organization",
		func(o *catalog.Organization) *[]catalog.Note { return &o.Notes })
}

// notesOf mounts the operations on the notes of packages or organizations. Notes are stored inside their package or organization,
// and share its ETag.
func notesOf[O, T any](a *API, of resource[O, T], base operation, kind string, notes func(*O) *[]catalog.Note) {
	op := func(method, id, path, summary string) operation {
		op := base
		op.method, op.id, op.summary, op.tag, op.ours = method, id, summary, "Notes", true
		op.path += path
		op.conditional = method != http.MethodGet
		return op
	}
	index := func(c *Call, o *O) int {
		return slices.IndexFunc(*notes(o), func(n catalog.Note) bool { return n.ID == c.PathValue("note_id") })
	}
	all := resource[O, Note]{find: of.find, put: of.put, show: func(c *Call, o *O) (n Note) {
		if i := index(c, o); i >= 0 { // otherwise it is about to be added
			n = Note((*notes(o))[i])
		}
		return n
	}}
	one := all
	one.find = func(c *Call) *O {
		if o := of.find(c); o != nil && index(c, o) >= 0 {
			return o
		}
		return nil
	}

	register(a, op(http.MethodGet, "get"+kind+"Notes", "", "List notes"), func(c *Call, in *Paging) (*output[listOf[Note]], error) {
		o := of.find(c)
		if o == nil {
			return nil, notFound()
		}
		page, next := pageOf(slices.Values(*notes(o)), func(n catalog.Note) string { return n.Date + " " + n.ID }, *in)
		return listed(c, page, next, func(n catalog.Note) Note { return Note(n) }), nil
	})
	added := op(http.MethodPost, "create"+kind+"Note", "", "Add a note to a day")
	added.status = http.StatusCreated
	id := func(c *Call) string {
		if c.PathValue("note_id") == "" {
			c.SetPathValue("note_id", catalog.NewID()) // for the response
		}
		return c.PathValue("note_id")
	}
	update(a, all, added, func(c *Call, o *O, b *NoteBody) ([]catalog.Op, error) {
		list := notes(o)
		*list = append(slices.Clone(*list), catalog.Note{ID: id(c), Date: b.Date, Text: b.Text, Shared: b.Shared})
		return nil, nil
	})
	get(a, one, op(http.MethodGet, "get"+kind+"Note", "/{note_id}", "Get a note"))
	update(a, one, op(http.MethodPut, "update"+kind+"Note", "/{note_id}", "Update a note"), func(c *Call, o *O, b *NoteBody) ([]catalog.Op, error) {
		list := notes(o)
		*list = slices.Clone(*list)
		(*list)[index(c, o)] = catalog.Note{ID: id(c), Date: b.Date, Text: b.Text, Shared: b.Shared}
		return nil, nil
	})
	register(a, op(http.MethodDelete, "delete"+kind+"Note", "/{note_id}", "Delete a note"), func(c *Call, _ *none) (*none, error) {
		_, err := one.edit(c, func(o *O) ([]catalog.Op, error) {
			i, list := index(c, o), notes(o)
			*list = slices.Delete(slices.Clone(*list), i, i+1)
			return nil, nil
		})
		return nil, err
	})
}
