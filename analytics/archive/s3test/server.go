// Package s3test provides an S3 server for tests that must run without a real service.
package s3test

import (
	"bufio"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Server is a small S3 server that stores objects in a directory. It supports the requests that
// package archive makes, including conditional writes. It requires a signature, but doesn't verify it.
type Server struct {
	Public atomic.Bool // requests need no signature

	root string

	mu      sync.Mutex // held while a request is handled
	etags   map[string]string
	uploads map[string]map[int][]byte // parts by upload
}

// New returns a server whose buckets are the folders in root.
func New(root string) *Server {
	return &Server{root: root, etags: map[string]string{}, uploads: map[string]map[int][]byte{}}
}

// Uploads returns the number of multipart uploads that were neither completed nor aborted.
func (s *Server) Uploads() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.uploads)
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Authorization") == "" && !s.Public.Load() {
		WriteError(w, http.StatusForbidden, "AccessDenied")
		return
	}
	body, err := content(r)
	if err != nil {
		WriteError(w, http.StatusBadRequest, "IncompleteBody")
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if _, err := os.Stat(filepath.Join(s.root, bucket)); err != nil {
		WriteError(w, http.StatusNotFound, "NoSuchBucket")
		return
	}
	q := r.URL.Query()
	parts, uploading := s.uploads[q.Get("uploadId")]
	if q.Has("uploadId") && !uploading {
		WriteError(w, http.StatusNotFound, "NoSuchUpload")
		return
	}
	switch {
	case r.Method == http.MethodGet && key == "":
		s.list(w, bucket, q.Get("prefix"))
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		s.get(w, r, bucket+"/"+key)
	case r.Method == http.MethodPost && q.Has("uploads"):
		id := strconv.Itoa(len(s.uploads) + 1)
		s.uploads[id] = map[int][]byte{}
		writeXML(w, struct {
			XMLName xml.Name `xml:"InitiateMultipartUploadResult"`
			ID      string   `xml:"UploadId"`
		}{ID: id})
	case r.Method == http.MethodPut && uploading:
		n, err := strconv.Atoi(q.Get("partNumber"))
		if err != nil {
			WriteError(w, http.StatusBadRequest, "InvalidArgument")
			return
		}
		parts[n] = body
		w.Header().Set("ETag", sum(body))
	case r.Method == http.MethodPost && uploading:
		var all, sums []byte
		for n := 1; n <= len(parts); n++ {
			one := md5.Sum(parts[n])
			all, sums = append(all, parts[n]...), append(sums, one[:]...)
		}
		if s.put(w, r, bucket+"/"+key, all, fmt.Sprintf("%s-%d", sum(sums), len(parts))) {
			delete(s.uploads, q.Get("uploadId"))
			writeXML(w, struct {
				XMLName     xml.Name `xml:"CompleteMultipartUploadResult"`
				Bucket, Key string
			}{Bucket: bucket, Key: key})
		}
	case r.Method == http.MethodPut:
		s.put(w, r, bucket+"/"+key, body, sum(body))
	case r.Method == http.MethodDelete && uploading:
		delete(s.uploads, q.Get("uploadId"))
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodDelete:
		_ = os.Remove(s.file(bucket + "/" + key)) // deleting a missing object is not an error in S3
		w.WriteHeader(http.StatusNoContent)
	default:
		WriteError(w, http.StatusNotImplemented, "NotImplemented")
	}
}

func (s *Server) file(name string) string { return filepath.Join(s.root, filepath.FromSlash(name)) }

// put writes an object unless the request's condition fails.
func (s *Server) put(w http.ResponseWriter, r *http.Request, name string, body []byte, etag string) bool {
	if _, err := os.Stat(s.file(name)); err == nil && r.Header.Get("If-None-Match") == "*" {
		WriteError(w, http.StatusPreconditionFailed, "PreconditionFailed")
		return false
	}
	err := os.MkdirAll(filepath.Dir(s.file(name)), 0o700)
	if err == nil {
		err = os.WriteFile(s.file(name), body, 0o600)
	}
	if err != nil {
		WriteError(w, http.StatusInternalServerError, "InternalError")
		return false
	}
	s.etags[name] = etag
	w.Header().Set("ETag", `"`+etag+`"`)
	return true
}

func (s *Server) get(w http.ResponseWriter, r *http.Request, name string) {
	f, err := os.Open(s.file(name))
	if err != nil {
		WriteError(w, http.StatusNotFound, "NoSuchKey")
		return
	}
	defer f.Close()
	w.Header().Set("ETag", `"`+s.etags[name]+`"`)
	http.ServeContent(w, r, "", time.Unix(1, 0), f)
}

func (s *Server) list(w http.ResponseWriter, bucket, prefix string) {
	type object struct {
		Key, ETag, LastModified string
		Size                    int64
	}
	var objects []object
	err := filepath.WalkDir(s.file(bucket), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		key := filepath.ToSlash(strings.TrimPrefix(path, s.file(bucket)+string(filepath.Separator)))
		if strings.HasPrefix(key, prefix) {
			objects = append(objects, object{key, `"` + s.etags[bucket+"/"+key] + `"`, info.ModTime().UTC().Format("2006-01-02T15:04:05.000Z"), info.Size()})
		}
		return nil
	})
	if err != nil {
		WriteError(w, http.StatusInternalServerError, "InternalError")
		return
	}
	writeXML(w, struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Name     string
		KeyCount int
		Contents []object
	}{Name: bucket, KeyCount: len(objects), Contents: objects})
}

func sum(body []byte) string {
	h := md5.Sum(body)
	return hex.EncodeToString(h[:])
}

func writeXML(w http.ResponseWriter, body any) {
	w.Header().Set("Content-Type", "application/xml")
	_ = xml.NewEncoder(w).Encode(body) // the client notices
}

// WriteError responds with an error of S3.
func WriteError(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	_ = xml.NewEncoder(w).Encode(struct { // the client notices
		XMLName xml.Name `xml:"Error"`
		Code    string
	}{Code: code})
}

// content returns the body of a request. Without TLS, clients send it in chunks, each after a line
// with its length and signature.
func content(r *http.Request) ([]byte, error) {
	if !strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING-") {
		return io.ReadAll(r.Body)
	}
	in := bufio.NewReader(r.Body)
	var body []byte
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return nil, err
		}
		length, _, _ := strings.Cut(strings.TrimSpace(line), ";")
		n, err := strconv.ParseInt(length, 16, 32)
		if err != nil || n == 0 {
			return body, err
		}
		at := len(body)
		body = slices.Grow(body, int(n))[:at+int(n)]
		if _, err := io.ReadFull(in, body[at:]); err != nil {
			return nil, err
		}
		if _, err := in.Discard(len("\r\n")); err != nil {
			return nil, err
		}
	}
}
