entries = buildpath.glob("**/*", File::FNM_DOTMATCH).select(&:file?).map { |f| f.relative_path_from(buildpath) }
entries.reject! { |f| f.to_s.start_with?(".brew_home/") }
inside = ->(f, folders) { f.dirname.each_filename.any? { |d| folders.include?(d) } }
candidates = entries.reject do |f|
  *folders, file = f.each_filename.to_a
  folders.any? { |d| d.match?(/complet|\A(docs?|man)\z/) && !d.start_with?(program) } ||
    file.match?(/\.(md|txt|jar|so|dylib|dll|bat|cmd)\z|\.so\.|\A(LICENSE|\._)|(install|\Asetup)\.sh\z/) ||
    file.delete_prefix(program).match?(/\A\.[1-8]\z/)
end
links, files = candidates.partition(&:symlink?)
outer = candidates.reject { |f| inside.call(f, %w[lib libexec runtime jre node_modules]) }
guesses = (outer & files).reject { |f| inside.call(f, %w[tools scripts contrib]) }
anywhere = candidates.select { |f| f.basename.to_s == program }
named = anywhere & outer
in_bin = named.select { |f| f.dirname.basename.to_s == "bin" }
scripts = (outer & files).select { |f| f.basename.to_s == "#{program}.sh" }
similar = guesses.select { |f| f.basename.to_s.start_with?(program) }
runnable = files.select(&:executable?)
command_of = ->(f) { "-#{f.basename}".sub(/@BUILD@/, "").delete_prefix("-") }
with_build = ->(name) { (guesses & runnable).select { |f| command_of.call(f) == name } }

rules = [named & runnable, named & files, named & links, in_bin, scripts & runnable, anywhere & runnable]
rules += [with_build.call(program), guesses & runnable, similar & runnable, scripts, anywhere & files]
rules << similar if runnable.empty?
rules << files if entries.one?
commands = programs.to_h do |name|
  same = candidates.select { |f| f.basename.to_s == name }
  [name, [same & outer & runnable, same & outer, same & runnable, with_build.call(name)].find(&:one?)&.first]
end
found = rules.find(&:one?)&.first || commands.values.first
unknown = "Cannot tell which file of the download is #{program}."
odie unknown unless found

unneeded = %r{
  @UNNEEDED@
}xi
libraries = %r{
  @LIBRARIES@
}xi
data = %r{@DATA@}i
endings = /@ENDINGS@/i

is_in_bin = found.dirname.basename.to_s == "bin"
top = is_in_bin ? found.dirname.dirname : found.dirname
others = entries.reject { |f| f.symlink? || File.identical?(f, found) }
companions = others.map { |f| f.to_s.delete_prefix("#{top}/") }.grep_v(unneeded)

has_libraries = companions.any? && [found.to_s, *companions].any?(libraries)
has_own_name = found.basename.to_s.downcase.delete_prefix(program.downcase).match?(endings)
odie unknown if has_libraries && !has_own_name && !commands.value?(found)
odie unknown if commands.key?(program) && commands.except(program).value?(found) && !has_own_name

name_in_archive = command_of.call(found)
is_named = has_own_name || commands.value?(found)
commands[name_in_archive] ||= found if !is_named && name_in_archive.match?(/\A[a-z0-9][\w.+-]*\z/i)
commands = commands.compact.except(program)

# A shell script needs its own path to read files beside it.
script = (found.binread(2) == "#!") ? found.binread : ""
is_shell = script[/.*/].match?(%r{[/ ](ba|da)?sh( |$)})
is_launcher = is_shell ? script.match?(/\$\{?0|BASH_SOURCE/) : !script.empty?
has_data = is_in_bin && companions.any?(data)

if companions.any? && (has_libraries || is_launcher || has_data)
  # If the archive has no modes, any of its files may be a program that the launcher starts.
  [found, *others].each { |f| f.chmod 0755 } unless found.executable?
  libexec.install buildpath.children.reject { |f| f.basename.to_s == ".brew_home" }
  (bin/program).write_env_script libexec/found, {}
  commands.each { |name, f| (bin/name).write_env_script libexec/f, {} }
else
  bin.mkpath
  commands.each { |name, f| FileUtils.install f, bin/name, mode: 0755 }
  found.chmod 0755
  bin.install found.realpath.to_s => program
end
