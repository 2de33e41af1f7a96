package document

import "github.com/tallygate/tallygate/cluster/lib/syntax"

// File is a catalog file. Its name is only used in messages.
type File struct {
	Name string
	Data []byte
}

// ParseFiles is like [Parse] for a catalog in one or several files. Entries may refer to entries of other files. The top-level
// key owner and YAML anchors apply only within their file.
func ParseFiles(files ...File) *Document {
	doc, paths := &Document{sections: map[string]bool{}}, pathCache{}
	if len(files) == 1 {
		doc.Name = files[0].Name
	}

	for _, file := range files {
		p := &parser{doc: doc, r: &syntax.Reader{File: file.Name}, lines: map[string]int{}, paths: paths}
		p.r.Read(file.Data, p.readEntry)
		p.endDocument()
		doc.Problems = append(doc.Problems, p.r.Finish()...)
	}

	// Only the last error of a list may count the omitted ones.
	for i := 1; i < len(doc.Problems); i++ {
		doc.Problems[i].More += doc.Problems[i-1].More
		doc.Problems[i-1].More = 0
	}
	return doc
}
