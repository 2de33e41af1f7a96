package catalog

// Limits of commands. Apply uses them, so they must be the same in all versions with the same
// [Format]. Lengths are in bytes.
const (
	// RememberedCommands is the number of applied commands whose IDs are kept, to recognize
	// repeated ones.
	RememberedCommands = 4096
	// MaxOps is the maximum number of operations in one command. A larger import needs several.
	MaxOps = 10_000
	// MaxCommandBytes is the maximum size of an encoded command. It limits how long one command can
	// delay others.
	MaxCommandBytes = 16 << 20

	MaxIDBytes          = 255
	MaxNameBytes        = 255
	MaxOwnerBytes       = 63 // a DNS label, RFC 1035 section 2.3.4
	MaxDescriptionBytes = 1 << 10
	MaxLongTextBytes    = 64 << 10
	MaxURLBytes         = 2 << 10 // also of incoming paths and outgoing templates
	MaxImageNameBytes   = 255
	MaxHSTS             = 2 * 366 * 24 * 60 * 60 // seconds
	MaxDomains          = 100                    // of a package or a pixel
	MaxUnprovedDomains  = 100                    // of an owner: each is checked repeatedly
	MaxFormerNames      = 50                     // earlier names kept for a user or organization
	MaxRoutes           = 2_000
	MaxFailovers        = 8
	MaxMirrors          = 16  // of a route, image or project
	MaxMirrorClients    = 100 // countries and networks of one mirror
	MaxPythonFiles      = 10_000
	MaxTokenHashes      = 1_000
	MaxNotes            = 500 // of a package or an organization
	MaxPublicCounts     = 50  // of a package
	MaxOverrides        = 200
	MaxVariables        = 64 // of one template
	MaxAuthorities      = 4
	MaxCertificateBytes = 8 << 10
	MaxSecretNameBytes  = 512
	MaxSecretBytes      = 256 << 10

	// MaxSealedPasswordBytes leaves room for a password of 4 KiB plus the overhead of encryption. Some registries use long tokens
	// as passwords.
	MaxSealedPasswordBytes = 8 << 10

	// MaxRegexpBytes and MaxRegexpSize limit the regular expression of a route: its length, and its
	// number of instructions with all repetitions expanded.
	MaxRegexpBytes = 1 << 10
	MaxRegexpSize  = 5_000
)
