package life

const (
	filePackage  = "file"
	imagePackage = "docker"
	eventPackage = "event"

	maxPackages = 5 // few, so that steps meet at the same one
)

func (w *world) newPackage(owner, kind string) pkg {
	name := w.newName(kind)
	return pkg{number: w.lastNumber, kind: kind, owner: owner, name: name}
}

// fieldsOf returns the settings of a package as KEY=VALUE, without its owner and domain.
func (w *world) fieldsOf(p pkg) []string {
	args := []string{"type=" + p.kind, "name=" + p.name}
	switch p.kind {
	case filePackage:
		args = append(args, "incoming_path="+p.path("{version}"), "outgoing_url=http://"+w.origin+"/{version}.tgz")
	case imagePackage:
		args = append(args, "backend_registry="+w.origin, "repository_name="+repository, "plain_http=true")
	case eventPackage:
		args = append(args, "incoming_path="+p.path("{version}"))
	}
	return args
}

// createPackage creates a package, and returns its ID.
func (w *world) createPackage(p pkg) string {
	args := append([]string{"create", "package", p.owner, "domains=" + p.domain()}, w.fieldsOf(p)...)

	var created struct{ ID string }
	w.runJSON(w.anyNode(), &created, args...)
	p.id, p.absent = created.ID, false
	w.model.packages[p.number] = p
	return p.id
}

// create adds a package with a history. Earlier backups don't know it.
func (w *world) create() bool {
	if len(w.model.packages) >= maxPackages {
		return false
	}

	p := w.newPackage(oneOf(w, w.model.owners...), filePackage)
	w.createPackage(p)
	w.awaitCatalog()

	f := w.newFile(oneOf(w, accessLog, jsonLines, csvTable), w.model.packages[p.number])
	w.grow(f, w.between(5, 20))
	w.importFile(w.anyNode(), f)
	return true
}

func (w *world) rename() bool {
	p, ok := pick(w, w.model.present())
	if !ok {
		return false
	}

	name := w.newName(p.kind)
	w.run(w.anyNode(), "update", "package", p.String(), "name="+name)
	p.name = name
	w.model.packages[p.number] = p
	return true
}

func (w *world) renameOwner() bool {
	from, to := oneOf(w, w.model.owners...), w.newName("owner")
	w.run(w.anyNode(), "update", "organization", from, "name="+to)
	w.model.renameOwner(from, to)
	return true
}

func (w *world) transfer() bool {
	p, ok := pick(w, w.model.present())
	if !ok {
		return false
	}

	to := oneOf(w, filter(w.model.owners, func(owner string) bool { return owner != p.owner })...)
	w.run(w.anyNode(), "update", "package", p.String(), "owner="+to)
	w.model.transfer(p, to)
	return true
}

func (w *world) delete() bool {
	p, ok := pick(w, w.model.present())
	if !ok {
		return false
	}

	w.run(w.anyNode(), "delete", "package", p.String())
	p.absent = true
	w.model.packages[p.number] = p
	return true
}

// createAgain creates a package that was deleted, or that the restored catalog lacks. Its counts continue.
func (w *world) createAgain() bool {
	p, ok := pick(w, w.model.packagesWhere(func(p pkg) bool { return p.absent }))
	if !ok {
		return false
	}

	id := w.createPackage(p)
	if id != p.id {
		w.t.Fatalf("%s has the ID %s, but its events have the package ID %s", p, id, p.id)
	}
	return true
}

// recreateOwner deletes an owner with its packages, and creates them again. It regains counts and exclusions.
func (w *world) recreateOwner() bool {
	owner := oneOf(w, w.model.owners...)
	packages := filter(w.model.present(), func(p pkg) bool { return p.owner == owner })

	empty := w.write("empty.yaml", []byte("organizations: [{name: "+owner+"}]\n"))
	w.run(w.anyNode(), "apply", "--prune", "--force", "--file", empty)
	w.run(w.anyNode(), "delete", "organization", owner)

	w.run(w.anyNode(), "create", "organization", "name="+owner)
	for _, p := range packages {
		w.createPackage(p)
	}
	return true
}
