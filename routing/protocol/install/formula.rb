entries = buildpath.glob("**/*", File::FNM_DOTMATCH).select(&:file?).map { |f| f.relative_path_from(buildpath) }
entries.reject! { |f| f.to_s.start_with?(".brew_home/") }
candidates = entries.reject do |f|
  *folders, file = f.each_filename.to_a
  folders.any? { |d| d.match?(/complet|\A(docs?|man|lib|libexec|runtime|jre|node_modules)\z/) && !d.start_with?(program) } ||
    file.match?(/\.(md|txt|jar|so|dylib|dll|bat|cmd)\z|\.so\.|\A(LICENSE|\._)|(install|\Asetup)\.sh\z/) ||
    file.delete_prefix(program).match?(/\A\.[1-8]\z/)
end
links, files = candidates.partition(&:symlink?)
named = candidates.select { |f| f.basename.to_s == program }
in_bin = named.select { |f| f.dirname.basename.to_s == "bin" }
scripts = files.select { |f| f.basename.to_s == "#{program}.sh" }
similar = files.select { |f| f.basename.to_s.start_with?(program) }
runnable = files.select(&:executable?)

rules = [named & runnable, named & files, named & links, in_bin, runnable, scripts, similar & runnable, similar]
rules << files if entries.one?
found = rules.find(&:one?)&.first
odie "Cannot tell which file of the download is #{program}." unless found
found.chmod 0755

unneeded = %r{
  @UNNEEDED@
}x
top = (found.dirname.basename.to_s == "bin") ? found.dirname.dirname : found.dirname
companions = entries.reject do |f|
  f.symlink? || File.identical?(f, found) || f.to_s.delete_prefix("#{top}/").downcase.match?(unneeded)
end

if companions.empty?
  bin.install found.realpath.to_s => program
else
  libexec.install buildpath.children.reject { |f| f.basename.to_s == ".brew_home" }
  (bin/program).write_env_script libexec/found, {}
end
