package smallfile

import "sync"

// unheldSize is the largest file size that [Files.Hold] ignores. Such a file takes less memory than the client's connection.
const unheldSize = 256 << 10

// sending tracks the larger files of a share that clients are reading. A slow client keeps its file in memory after
// the cache has dropped it.
type sending struct {
	mu      sync.Mutex
	clients map[*File]int // guarded by mu, like bytes
	bytes   int
}

// Hold counts the file of a request against its owner's limit until release is called. If ok is false, the file must not be sent.
func (f *Files) Hold(q Request, file *File) (release func(), ok bool) {
	if len(file.Body) <= unheldSize {
		return func() {}, true
	}

	s := &f.shareOf(shareKey{q.Owner, q.Chosen}).sending
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.clients[file] == 0 {
		if s.bytes+len(file.Body) > maxShareBytes {
			return nil, false
		}
		s.bytes += len(file.Body)
	}
	if s.clients == nil {
		s.clients = map[*File]int{}
	}
	s.clients[file]++
	return func() { s.release(file) }, true
}

func (s *sending) release(file *File) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.clients[file]--
	if s.clients[file] == 0 {
		delete(s.clients, file)
		s.bytes -= len(file.Body)
	}
}
