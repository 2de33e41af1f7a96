package wire

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/node/api"
)

// FilesFormat is the format of POST /v1/apply for a catalog in several files, which are sent as multipart/form-data. A node that
// can't read such a body refuses the format, and so never applies a part of the catalog.
const FilesFormat = "catalog-files"

// EncodeFiles returns the body for [FilesFormat], and its Content-Type.
func EncodeFiles(files []document.File) (body []byte, contentType string) {
	// Writing to memory never fails.
	var out bytes.Buffer
	parts := multipart.NewWriter(&out)
	for _, file := range files {
		disposition := mime.FormatMediaType("form-data", map[string]string{"name": "file", "filename": file.Name})
		part, _ := parts.CreatePart(map[string][]string{"Content-Disposition": {disposition}})
		_, _ = part.Write(file.Data)
	}
	_ = parts.Close()
	return out.Bytes(), parts.FormDataContentType()
}

// DecodeFiles returns the files in a body of [FilesFormat]. Errors are of type *api.Error.
func DecodeFiles(body []byte, contentType string) ([]document.File, error) {
	files, err := decodeFiles(body, contentType)
	if err != nil {
		return nil, &api.Error{Status: http.StatusBadRequest, Title: "cannot read the files", Message: err.Error()}
	}
	return files, nil
}

func decodeFiles(body []byte, contentType string) ([]document.File, error) {
	_, params, _ := mime.ParseMediaType(contentType) // nil if it is invalid
	boundary := params["boundary"]
	if boundary == "" {
		return nil, errors.New("send them as multipart/form-data")
	}

	// Package multipart doesn't notice every truncation, and pruning would delete the entries of a missing file.
	if !bytes.HasSuffix(bytes.TrimSpace(body), []byte("--"+boundary+"--")) {
		return nil, errors.New("the request body is incomplete")
	}

	var files []document.File
	contents := bytes.NewBuffer(make([]byte, 0, len(body)+bytes.MinRead)) // of all files, so that it never grows
	parts := multipart.NewReader(bytes.NewReader(body), boundary)
	for {
		part, err := parts.NextPart()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}

		// Part.FileName would remove the folders, which tell two files with the same name apart.
		_, disposition, _ := mime.ParseMediaType(part.Header.Get("Content-Disposition")) // nil if it is invalid
		file := document.File{Name: disposition["filename"]}
		if file.Name == "" {
			return nil, fmt.Errorf("the part %q is not a file; put parameters into the query", part.FormName())
		}
		start := contents.Len()
		if _, err := contents.ReadFrom(part); err != nil {
			return nil, err
		}
		file.Data = slices.Clip(contents.Bytes()[start:])
		files = append(files, file)
	}

	if len(files) == 0 {
		return nil, errors.New("the request body has no files")
	}
	return files, nil
}
