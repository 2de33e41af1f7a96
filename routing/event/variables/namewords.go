package variables

// nameWords are the words of a variable's name, which end at anything but a letter, and before the capitals of camelCase. It uses
// arrays so that splitting a name doesn't allocate.
type nameWords struct {
	letters [MaxName]byte // of all words, in lower case
	list    [MaxName]nameWord
	count   int
}

// nameWord is a part of [nameWords.letters].
type nameWord struct {
	start, end  uint8
	endsMember  bool // a dot or a bracket follows, as after user in user.name and user[name]
	isBracketed bool // it follows a bracket, or the semicolon of an &amp; that was left in a query
}

// split reads the end of a name, up to [MaxName] bytes.
func (w *nameWords) split(name string) {
	var end uint8
	var before byte
	for _, c := range []byte(name[max(0, len(name)-MaxName):]) {
		switch {
		case isUpper(c) || isLower(c):
			if continues := isUpper(before) || isLower(before) && isLower(c); !continues {
				w.list[w.count] = nameWord{start: end, isBracketed: before == '[' || before == ';'}
				w.count++
			}
			w.letters[end] = c | ('a' - 'A')
			end++
			w.list[w.count-1].end = end
		case w.count > 0 && (c == '.' || c == '['):
			w.list[w.count-1].endsMember = true
		}
		before = c
	}
}

// text returns the i-th word.
func (w *nameWords) text(i int) []byte { return w.letters[w.list[i].start:w.list[i].end] }

func isUpper(c byte) bool { return 'A' <= c && c <= 'Z' }
func isLower(c byte) bool { return 'a' <= c && c <= 'z' }
