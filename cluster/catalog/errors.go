package catalog

import (
	"errors"
	"fmt"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Errors of Restore and DecodeCommand. Restore also returns the errors of its reader.
var (
	// ErrSnapshotDamaged is returned for a snapshot that is incomplete or has a wrong checksum.
	ErrSnapshotDamaged = errors.New("catalog snapshot is damaged")
	// ErrSnapshotFormat is returned for a snapshot of a newer version.
	ErrSnapshotFormat = errors.New("catalog snapshot was written by a newer version")
	// ErrCommandDamaged is returned for data that is not a command.
	ErrCommandDamaged = errors.New("not a catalog command")
	// ErrCommandFormat is returned for a command of a newer version.
	ErrCommandFormat = errors.New("catalog command was written by a newer version")
)

// Refusal is a Go error with all errors of a rejected command.
type Refusal []*Error

func (r Refusal) Error() string {
	return slicesx.Join(r, "\n", (*Error).Error)
}

// Unwrap allows errors.As to find the individual errors.
func (r Refusal) Unwrap() []error {
	return slicesx.Map(r, func(e *Error) error { return e })
}

// Err returns nil if the command was applied, and otherwise a [Refusal].
func (r Result) Err() error {
	if len(r.Errors) == 0 {
		return nil
	}
	return Refusal(r.Errors)
}

func checkFormat(format, inUse int) *Error {
	if format >= 1 && format <= inUse {
		return nil
	}
	return &Error{
		Code: CodeCommandFormat,
		Message: fmt.Sprintf("this change needs catalog format %d, but some nodes are only known to read format %d; "+
			"upgrade or remove them (`tallygate members` shows their versions), and try again", format, inUse),
	}
}

func sizeError(size int) *Error {
	return &Error{
		Code: CodeCommandTooLarge,
		Message: fmt.Sprintf("command is %d bytes long, but the limit is %d; split it",
			size, MaxCommandBytes),
	}
}

// Error codes of the public API (reference/public-api.openapi.json) that the catalog returns. The
// API has different codes for the same error of different objects, such as "public-domain-…" for
// packages and "domain-…" for domains.
const (
	CodePackageAlreadyExists Code = "package-already-exists"
	CodePackageIsConflicting Code = "package-is-conflicting"
	CodePackageNameIsEmpty   Code = "package-name-is-empty"
	CodeNotAFilePackage      Code = "not-a-file-package"

	CodeIncomingPathIsEmpty          Code = "incoming-path-must-not-be-empty"
	CodeIncomingPathNotRelative      Code = "incoming-path-must-be-relative"
	CodeIncomingPathWithoutSlash     Code = "incoming-path-must-start-with-slash"
	CodeIncomingPathInvalidTemplate  Code = "incoming-path-invalid-url-template"
	CodeIncomingPathMissingVariables Code = "incoming-path-missing-variables"
	CodeOutgoingURLIsEmpty           Code = "outgoing-url-must-not-be-empty"
	CodeOutgoingURLNotAbsolute       Code = "outgoing-url-must-be-absolute"
	CodeOutgoingURLInvalidTemplate   Code = "outgoing-url-invalid-url-template"

	CodeImageNameTooLong           Code = "docker-image-name-is-longer-than-255-characters"
	CodeImageNameEmptySegments     Code = "docker-image-name-has-empty-segments"
	CodeImageNameInvalidCharacters Code = "docker-image-name-has-invalid-characters"
	CodeRegistryIsEmpty            Code = "backend-registry-is-empty"
	CodeRegistryInvalidCharacters  Code = "backend-registry-has-invalid-characters"

	CodePublicDomainIsEmpty           Code = "public-domain-is-empty"
	CodePublicDomainInUse             Code = "public-domain-is-already-in-use"
	CodePublicDomainInvalidCharacters Code = "public-domain-has-invalid-characters"
	CodePublicDomainIsReserved        Code = "public-domain-is-invalid-scarf-domain"
	CodeDomainIsEmpty                 Code = "domain-is-empty"
	CodeDomainInUse                   Code = "domain-is-already-in-use"
	CodeDomainInvalidCharacters       Code = "domain-has-invalid-characters"
	CodeDomainIsReserved              Code = "domain-is-invalid-scarf-domain"

	CodeInvalidPythonProject     Code = "invalid-python-project-name"
	CodeRepositoryURLInvalid     Code = "repository-url-invalid"
	CodeRepositoryURLNotHTTPS    Code = "repository-url-not-https"
	CodeRepositoryURLNoTrailing  Code = "repository-url-missing-trailing-slash"
	CodeCollectionConflict       Code = "collection-is-conflicting"
	CodePatternIsEmpty           Code = "pattern-is-empty"
	CodePatternIsInvalid         Code = "pattern-is-invalid"
	CodePatternIsDuplicated      Code = "pattern-is-duplicated"
	CodePatternInvalidCharacters Code = "pattern-has-invalid-characters"
	CodeNameIsEmpty              Code = "name-is-empty"
	CodeNameAlreadyExists        Code = "name-already-exists"
	CodeInvalidPackageOwner      Code = "invalid-package-owner"
	CodeInvalidOrganizationName  Code = "invalid-organization-name"
	CodeEntityAlreadyExists      Code = "entity-already-exists"
	CodeInvalidBillingEmail      Code = "invalid-billing-email"
	CodeInvalidWebsiteURL        Code = "invalid-website-url"
	CodeTypeIsInvalid            Code = "type-is-invalid"
	CodeNotFound                 Code = "not-found"
	CodeCannotDeleteOwner        Code = "cannot-delete-owner"
	CodeCannotRevokeOwnership    Code = "cannot-revoke-ownership"
)

// Codes that the public API doesn't have.
const (
	// For the command as a whole.
	CodeCommandFormat   Code = "command-format-is-not-supported"
	CodeCommandInvalid  Code = "command-is-invalid"
	CodeCommandTooLarge Code = "command-is-too-large"

	// For an operation.
	CodeOperationInvalid Code = "operation-is-invalid"
	CodeVersionMismatch  Code = "version-mismatch" // IfVersion; HTTP 412
	CodeOperatorOnly     Code = "operator-only"

	// For any field.
	CodeFieldIsEmpty          Code = "field-is-empty"
	CodeFieldTooLong          Code = "field-is-too-long"
	CodeTextInvalid           Code = "text-has-invalid-characters"
	CodeTooMany               Code = "too-many-items"
	CodeDuplicate             Code = "item-is-duplicated"
	CodeTimeInvalid           Code = "time-is-invalid"
	CodeHashInvalid           Code = "hash-is-invalid"
	CodeHashInUse             Code = "hash-is-already-in-use"
	CodeFieldNotForType       Code = "field-does-not-fit-type"
	CodeFieldIsMissing        Code = "field-is-missing"
	CodeOwnerNotFound         Code = "owner-does-not-exist"
	CodeOwnerInUse            Code = "owner-still-owns-objects"
	CodeUserNotFound          Code = "user-does-not-exist"
	CodeInvalidUserName       Code = "invalid-user-name"
	CodeOverrideInvalid       Code = "variable-override-is-invalid"
	CodePackageNotFound       Code = "package-does-not-exist"
	CodeScopeInvalid          Code = "scope-is-invalid"
	CodeDomainNotClaimed      Code = "domain-is-not-claimed"
	CodeDomainNotAttached     Code = "domain-is-not-attached"
	CodeDomainStillInUse      Code = "domain-is-still-attached"
	CodeDomainState           Code = "domain-state-is-invalid"
	CodeRouteKind             Code = "route-kind-is-invalid"
	CodeRedirectStatus        Code = "redirect-status-is-invalid"
	CodeOutgoingAuthority     Code = "outgoing-url-host-must-be-literal"
	CodeOutgoingURLLoop       Code = "outgoing-url-leads-back"
	CodeSecondPrivateRegistry Code = "private-pulls-for-second-registry"
	CodeRegexpInvalid         Code = "incoming-path-invalid-regular-expression"
	CodeCatchAllInvalid       Code = "catch-all-is-invalid"
	CodeFileNameInvalid       Code = "file-name-is-invalid"
	CodeFileURLInvalid        Code = "file-url-is-invalid"
	CodeClusterMismatch       Code = "cluster-does-not-match"
	CodeNodeState             Code = "node-state-is-invalid"
	CodeNodeIdentity          Code = "node-identity-does-not-match"
	CodeRoleInvalid           Code = "role-is-invalid"
	CodeInvitationInvalid     Code = "invitation-is-invalid"
	CodeForbidden             Code = "role-does-not-allow" // the actor's role; HTTP 403
)
