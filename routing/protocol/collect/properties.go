package collect

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/protocol/collect/timestamp"
)

// eventProperty parses the value of a property that describes the event itself. For any other name, it returns false and leaves
// the value unread.
func (p *parser) eventProperty(name string) (known bool, f *Fault) {
	switch canonical(name) {
	case "$version":
		p.object.Version, f = p.property(variables.MaxValue)
	case "$type":
		p.object.Type, f = p.property(MaxType)
	case "$user_agent":
		p.object.UserAgent, f = p.property(variables.MaxValue)
	case "$domain":
		p.object.Domain, f = p.property(variables.MaxValue)
	case "$referrer":
		p.object.Referrer, f = p.property(variables.MaxValue)
	case "$unique_id":
		p.object.UniqueID, f = p.property(maxUniqueID)
	case "$remote_address":
		f = p.remoteAddress(name == "$remote_address")
	case "$headers":
		f = p.headers()
	case "$time":
		f = p.time()
	default:
		return false, nil
	}
	return true, f
}

// aliases maps the names that nginx, other servers and programs use for properties to our names. The keys are in lower case and
// without separators. Without this mapping, the values would become variables, and some of them contain the client's address.
var aliases = map[string]string{
	"remoteaddress": "$remote_address", "remoteaddr": "$remote_address", "clientip": "$remote_address", "clientaddress": "$remote_address", "ip": "$remote_address",
	"useragent": "$user_agent", "httpuseragent": "$user_agent",
	"referrer": "$referrer", "referer": "$referrer", "httpreferer": "$referrer", "httpreferrer": "$referrer",
	"uniqueid": "$unique_id",
}

// marks removes the punctuation by which the spellings of a name differ.
var marks = strings.NewReplacer("$", "", "_", "", "-", "")

// canonical returns the name of a property for one of its aliases, and other names unchanged.
func canonical(name string) string {
	return cmp.Or(aliases[strings.ToLower(marks.Replace(name))], name)
}

// property parses a string, number or boolean of at most n bytes. For null, it returns "".
func (p *parser) property(n int) (string, *Fault) {
	if p.peek() == 'n' {
		return "", p.literal("null")
	}

	start := p.pos
	s, f := p.scalar()
	if f == nil && len(s) > n {
		f = p.faultAt(start, fmt.Sprintf("the value of this property is longer than %d bytes", n))
	}
	return s, f
}

// remoteAddress parses the client's IP address. An invalid address is a fault only if strict is true. The caller passes false for
// an alias such as "$ip", by which the sender may mean something else.
func (p *parser) remoteAddress(strict bool) *Fault {
	p.spaces()
	start := p.pos
	s, f := p.property(variables.MaxValue)
	if f != nil || s == "" {
		p.object.RemoteAddress = netip.Addr{}
		return f
	}

	addr, ok := parseAddress(s)
	switch {
	case ok:
		p.object.RemoteAddress = addr.Unmap().WithZone("")
	case strict:
		return p.faultAt(start, "$remote_address is not an IP address")
	}
	return nil
}

// parseAddress parses an IP address with or without a port.
func parseAddress(s string) (addr netip.Addr, ok bool) {
	if addr, err := netip.ParseAddr(s); err == nil {
		return addr, true
	}
	withPort, err := netip.ParseAddrPort(s)
	return withPort.Addr(), err == nil
}

// headers parses $headers, which is an object or, as in the import API, an array.
func (p *parser) headers() *Fault {
	switch p.peek() {
	case 'n':
		return p.literal("null")
	case '{':
		return p.headerObject()
	case '[':
		return p.headerList()
	}
	return p.fault("$headers must be an object or an array")
}

// headerObject parses an object of header fields, each with a string or an array of strings.
func (p *parser) headerObject() *Fault {
	p.object.Headers = http.Header{}
	count := 0
	_, f := p.list('}', "expected a comma or the end of $headers", func() *Fault {
		name, start, f := p.name()
		if f != nil {
			return f
		}

		addValue := func() *Fault {
			value, f := p.property(variables.MaxValue)
			if f != nil {
				return f
			}

			count++
			if count > p.limits.Headers {
				return p.tooLarge(start, "more than %d headers", p.limits.Headers)
			}
			p.object.Headers.Add(name, value)
			return nil
		}

		if p.peek() != '[' {
			return addValue()
		}
		_, f = p.list(']', "expected a comma or the end of a header's values", addValue)
		return f
	})
	return f
}

// headerList parses [{"name": …, "value": …}, …].
func (p *parser) headerList() *Fault {
	p.object.Headers = http.Header{}
	count := 0
	_, f := p.list(']', "expected a comma or the end of $headers", func() *Fault {
		if p.peek() != '{' {
			return p.fault("expected an object with name and value in $headers")
		}

		count++
		if count > p.limits.Headers {
			return p.tooLarge(p.pos, "more than %d headers", p.limits.Headers)
		}

		name, value, f := p.headerPair()
		if f == nil && name != "" {
			p.object.Headers.Add(name, value)
		}
		return f
	})
	return f
}

// headerPair parses {"name": …, "value": …}.
func (p *parser) headerPair() (name, value string, f *Fault) {
	_, f = p.list('}', "expected a comma or the end of a header", func() *Fault {
		key, start, f := p.name()
		if f != nil {
			return f
		}

		switch key {
		case "name":
			name, f = p.property(variables.MaxValue)
		case "value":
			value, f = p.property(variables.MaxValue)
		default:
			f = p.faultAt(start, "a header can only have the properties name and value")
		}
		return f
	})
	return name, value, f
}

// time parses $time.
func (p *parser) time() *Fault {
	p.spaces()
	start := p.pos
	s, f := p.property(variables.MaxValue)
	if f != nil {
		return f
	}
	if s == "" {
		p.object.Time = time.Time{}
		return nil
	}

	t, err := p.limits.ParseTime(s, p.now)
	if err != nil {
		return p.faultAt(start, "$time "+err.Error())
	}
	p.object.Time = t
	return nil
}

// ParseTime parses the time of an event. It returns an error if the time is older than l.Past, or
// so far in the future that a wrong clock can't explain it. The error completes a sentence that
// starts with the name of the field, and doesn't contain s.
func (l Limits) ParseTime(s string, now time.Time) (time.Time, error) {
	t, err := timestamp.Parse(s)
	if err != nil {
		return t, err
	}

	age := now.Sub(t)
	switch {
	case age > l.Past && t.Year() < now.Year()-100:
		return t, fmt.Errorf("is in the year %d; correct it", t.Year())
	case age > l.Past:
		return t, fmt.Errorf("is more than %s ago; older events can be imported", l.Past)
	case -age > maxAhead:
		return t, fmt.Errorf("is more than %s in the future", maxAhead)
	}
	return t, nil
}
