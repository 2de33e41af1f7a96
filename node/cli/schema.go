package cli

import catalogschema "github.com/tallygate/tallygate/cluster/catalog/document/schema"

type schemaCommand struct{}

func (schemaCommand) Run(env *environment) error { return printLongText(env, catalogschema.JSON()) }

func (schemaCommand) Help() string {
	return `Needs no node. Editors with the YAML language server use the schema to complete and check a catalog file that begins with the comment below.

  tallygate schema > catalog.schema.json
  # yaml-language-server: $schema=catalog.schema.json`
}
