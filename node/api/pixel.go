package api

import (
	"cmp"
	"iter"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Pixel is a tracking pixel.
type Pixel struct {
	ID        string             `json:"id"`
	Owner     string             `json:"owner"`
	Name      string             `json:"name"`
	Package   *PackageIdentifier `json:"package,omitempty"`
	CreatedAt Time               `json:"created_at"`
	UpdatedAt Time               `json:"updated_at"`
}

// PixelBody is the request body to create or update a pixel.
type PixelBody struct {
	Name      *string `json:"name,omitempty" nullable:"true"`
	PackageID *string `json:"package_id,omitempty" nullable:"true" doc:"ID of the package that the pixel belongs to, of the same owner"`
}

var pixelCodes = []string{"name-is-empty", "name-already-exists", "invalid-package-owner"}

func (a *API) pixels() {
	const tag, path = "Tracking pixels", "/v2/tracking-pixels/{owner}"
	pixels := resource[catalog.Pixel, Pixel]{
		find: named[catalog.Pixel](catalog.KindPixel, "tracking_pixel_id"),
		show: showPixel,
		put:  func(p *catalog.Pixel) catalog.Op { return catalog.Op{Pixel: p} },
	}
	list(a, pixels, operation{subject: ofOwner, path: path, id: "getTrackingPixels", summary: "List the tracking pixels of an owner", tag: tag},
		func(c *Call) iter.Seq[*catalog.Pixel] { return c.view.PixelsOf(c.owner) })
	array(a, pixels, operation{subject: ofPackage, path: packagePath + "/tracking-pixels", id: "getPackageTrackingPixels", summary: "List the tracking pixels of a package", tag: tag},
		func(c *Call) iter.Seq[*catalog.Pixel] { return c.view.PixelsOfPackage(c.pkg.ID) })
	create(a, pixels, operation{subject: ofOwner, path: path, id: "createTrackingPixel", summary: "Create a tracking pixel", tag: tag, codes: pixelCodes},
		func(c *Call, id string, b *PixelBody) (*catalog.Pixel, []catalog.Op, error) {
			p := &catalog.Pixel{Owner: c.owner}
			err := fillPixel(c.view, p, b)
			p.ID = cmp.Or(c.ids().Pixel(p.Owner, p.Name), id)
			return p, nil, err
		})
	get(a, pixels, operation{subject: ofOwner, path: path + "/{tracking_pixel_id}", id: "getTrackingPixel", summary: "Get a tracking pixel", tag: tag})
	update(a, pixels, operation{subject: ofOwner, path: path + "/{tracking_pixel_id}", id: "updateTrackingPixel", summary: "Update a tracking pixel", tag: tag, codes: pixelCodes},
		func(c *Call, p *catalog.Pixel, b *PixelBody) ([]catalog.Op, error) {
			if b.PackageID == nil && c.repeated["package"] != nil {
				b.PackageID = &p.PackageID // sent back as it was read
			}
			return nil, fillPixel(c.view, p, b)
		})
	remove(a, pixels, operation{subject: ofOwner, path: path + "/{tracking_pixel_id}", id: "deleteTrackingPixel", summary: "Delete a tracking pixel. Its events are kept", tag: tag, conditional: true})
}

// fillPixel copies the body. The error for a package of another owner is the same as for a
// missing one.
func fillPixel(v *catalog.View, p *catalog.Pixel, b *PixelBody) error {
	p.Name, p.PackageID = value(b.Name), value(b.PackageID)
	if p.PackageID == "" {
		return nil
	}
	if pkg := v.Package(p.PackageID); pkg == nil || pkg.Owner != p.Owner {
		return invalid(catalog.CodeInvalidPackageOwner, "package_id", p.Owner+" has no package with this ID")
	}
	return nil
}

func showPixel(c *Call, p *catalog.Pixel) Pixel {
	out := Pixel{ID: p.ID, Owner: p.Owner, Name: p.Name, CreatedAt: Time(p.CreatedAt), UpdatedAt: Time(p.UpdatedAt)}
	if pkg := c.view.Package(p.PackageID); pkg != nil {
		out.Package = identifier(pkg)
	}
	return out
}

func identifier(p *catalog.Package) *PackageIdentifier {
	return &PackageIdentifier{ID: p.ID, Name: p.Name, Owner: p.Owner, Type: p.Type}
}
