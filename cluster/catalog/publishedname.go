package catalog

// PublishedName returns the name by which clients request an image or a Python project. It is independent of the
// package's name. For other types, it is empty.
func (p *Package) PublishedName() string {
	switch {
	case p.Image != nil:
		return p.Image.PublicName()
	case p.Index != nil:
		return p.Index.Project
	}
	return ""
}

// SetPublishedName sets what [Package.PublishedName] returns. An image must already have its new repository. p may be
// a shallow copy of a stored package.
func (p *Package) SetPublishedName(name string) {
	switch {
	case p.Image != nil:
		p.Image = new(*p.Image)
		p.Image.Name = name
		if name == p.Image.Repository {
			p.Image.Name = ""
		}
	case p.Index != nil:
		p.Index = new(*p.Index)
		p.Index.Project = NormalizePythonProject(name)
	}
}
