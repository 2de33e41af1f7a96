package api

import (
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/cluster/access"
)

const acmeErasures = "/v1/owners/acme/erasures"

func TestOnlyAPersonCanErase(t *testing.T) {
	const body = `{"package":"rocket","variable":"email"}`
	env := newTestEnv(t)
	env.as("root", "POST", acmeErasures, body).expect(t, 403, "a person must do this")

	identify := func(id access.Identity) { env.api.opts.Identify = func(*http.Request) access.Identity { return id } }
	identify(access.Identity{User: env.catalog.View().UserByName("ann")}) // a session's cookie
	env.as("", "POST", acmeErasures, body).expect(t, 403, "asks for your password")

	identify(access.Local)
	env.as("", "POST", acmeErasures, body).expect(t, 201, `"package_id":"file","package":"rocket","variable":"email"`, "can't be undone")
	env.as("", "GET", acmeErasures, "").expect(t, 200, `"variable":"email"`)
	env.as("", "GET", "/v1/owners/globex/erasures", "").expect(t, 200, "!email")

	for body, message := range map[string]string{
		body:                                   "is already erased",
		`{"variable":"email"}`:                 "package is missing",
		`{"package":"rocket"}`:                 "variable: must not be empty",
		`{"package":"private","variable":"a"}`: "acme has no package",
	} {
		env.as("", "POST", acmeErasures, body).expect(t, 422, message)
	}
}

func TestAnErasureCanNameAPixel(t *testing.T) {
	env := newTestEnv(t)
	env.as("ann", "POST", "/v2/tracking-pixels/acme", `{"name":"site"}`).expect(t, 201)
	env.api.opts.Identify = func(*http.Request) access.Identity { return access.Local }

	const body = `{"pixel":"site","variable":"token"}`
	env.as("", "POST", "/v1/owners/globex/erasures", body).expect(t, 422, "no pixel of globex")
	env.as("", "POST", acmeErasures, `{"pixel":"site","package":"rocket","variable":"token"}`).expect(t, 422, "separately")
	env.as("", "POST", acmeErasures, body).expect(t, 201, `"pixel":"site","variable":"token"`)
	env.as("", "POST", acmeErasures, body).expect(t, 422, "is already erased")

	// A deleted pixel keeps its events.
	env.as("", "DELETE", "/v2/tracking-pixels/acme/"+env.catalog.View().PixelByName("acme", "site").ID, "").expect(t, 204)
	env.as("", "POST", acmeErasures, `{"pixel":"site","variable":"email"}`).expect(t, 201)
	env.as("", "GET", acmeErasures, "").expect(t, 200, `"pixel":"site","variable":"token"`, `"pixel":"site","variable":"email"`)
	env.as("", "GET", "/v1/owners/globex/erasures", "").expect(t, 200, "!token")
}
