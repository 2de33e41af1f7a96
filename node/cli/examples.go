package cli

// The Help methods implement [kong.HelpProvider]. `tallygate COMMAND --help` shows their
// text below the description of the command, with indented lines unchanged.

func (applyCommand) Help() string {
	return `If the file has errors, all are reported and nothing is applied. Applying the same file again changes nothing.

  tallygate apply -f catalog.yaml --dry-run    # show the changes
  tallygate apply -f catalog.yaml
  tallygate export > catalog.yaml              # save the current catalog`
}

func (getCommand) Help() string {
	return `Examples:

  tallygate get package acme
  tallygate get package acme rocket -o yaml
  tallygate get member acme
  tallygate get audit --query owner=acme --query by=kim`
}

func (withdrawCommand) Help() string {
	return `Shows what it stops and what it can't, and asks.

  tallygate withdraw acme rocket 1.4.2 --reason 'Contains a stolen token'
  tallygate withdraw acme rocket 1.4.2 --undo`
}

func (healthCommand) Help() string {
	return `Examples:

  tallygate health              # all owners and nodes (operators only)
  tallygate health acme --all   # one organization, with all its domains and origins`
}

func (createCommand) Help() string {
	return `Examples:

  tallygate create organization name=acme
  tallygate create package acme type=file name=rocket incoming_path=/dl/{version} outgoing_url=https://origin.example/{version}
  tallygate create member acme username=kim role=admin
  tallygate create package acme -f package.yaml

An exclusion takes events out of all statistics until it is deleted. An erasure removes a variable permanently.

  tallygate create exclusion acme query=version=cheap-watches reason=Spam --dry-run
  tallygate create exclusion acme query=client=curl package=rocket from=2026-12-01 to=2026-12-02 reason='Load test'
  tallygate create exclusion acme import=ID reason='Wrong file'
  tallygate create exclusion acme cidr=192.0.2.0/24 reason='Our build servers'
  tallygate create erasure acme package=rocket variable=email`
}

func (updateCommand) Help() string {
	return `Other fields keep their values, even if someone else changes them at the same time.

  tallygate update package acme rocket website=https://acme.org
  tallygate update member acme kim role=owner`
}

func (deleteCommand) Help() string {
	return `Examples:

  tallygate delete package acme rocket
  tallygate delete member acme kim
  tallygate delete exclusion acme ID`
}

func (sqlCommand) Help() string {
	return `Examples:

  tallygate sql 'select package, count(*) from events where counted group by all order by 2 desc'
  tallygate sql --owner acme 'select day, downloads from daily order by day'
  tallygate sql --format parquet 'from events' > events.parquet`
}

func (importCommand) Help() string {
	return `Examples:

  tallygate import --owner acme --dry-run /var/log/nginx/access.log*
  tallygate import --owner acme --follow /var/log/nginx/access.log*
  tallygate import --owner acme --package rocket old-downloads.ndjson.gz
  tallygate import --owner acme export-of-events.csv`
}

func (tokenCreateCommand) Help() string {
	return `Examples:

  tallygate token create 'release pipeline' --user kim --scopes read,write --expires 2160h`
}

func (geoUpdateCommand) Help() string {
	return `Without URLs, it downloads the free databases of countries and networks by DB-IP, and keeps
databases of other kinds. Example with cities:

  tallygate geo update \
    --geo-country-url 'https://download.db-ip.com/free/dbip-city-lite-{month}.mmdb.gz' \
    --geo-asn-url 'https://download.db-ip.com/free/dbip-asn-lite-{month}.mmdb.gz'

With these two flags, "tallygate run" checks for updates once a day.`
}

func (geoUnlabelledCommand) Help() string {
	return `Each line has a network's number, its IPv4 addresses and its name, separated by tabs. Example:

  tallygate geo unlabelled | head -n 100`
}

func (backupCommand) Help() string {
	return `Examples:

  TALLYGATE_PASSPHRASE=… tallygate backup tallygate.backup
  tallygate backup - --passphrase-file passphrase | ssh other.example.org 'cat >tallygate.backup'

While the backup is made, one analytics node needs free disk space for a copy of its
statistics: up to twice the size of the folder analytics in its data directory.`
}

func (restoreCommand) Help() string {
	return `Examples:

  TALLYGATE_PASSPHRASE=… tallygate restore tallygate.backup --dry-run
  TALLYGATE_PASSPHRASE=… tallygate restore tallygate.backup
  tallygate restore https://s3.example.org/bucket/prefix --archive-credentials credentials --passphrase-file passphrase`
}
