all = buildpath.glob("**/*").select { |f| f.file? && !f.symlink? }.map { |f| f.relative_path_from(buildpath) }
files = all.reject do |f|
  *folders, file = f.each_filename.to_a
  folders.any? { |d| d.match?(/complet|\A(docs?|man)\z/) && !d.start_with?(program) } ||
    file.match?(/\.(md|txt)\z|\ALICENSE|(install|\Asetup)\.sh\z/) || file.delete_prefix(program).match?(/\A\.[1-8]\z/)
end
named = files.select { |f| f.basename.to_s == program }
similar = files.select { |f| f.basename.to_s.start_with?(program) }
linked = buildpath.glob("**/*").select { |f| f.symlink? && f.file? && f.basename.to_s == program }
linked.map! { |f| f.realpath.relative_path_from(buildpath.realpath) }
runnable = files.select(&:executable?)

found = [all, named & runnable, named, linked, runnable, similar & runnable, similar].find(&:one?)&.first
odie "Cannot tell which file of the download is #{program}." unless found
libraries = files.any? { |f| f.to_s.match?(%r{\.(so|dylib|dll)\z|\.so\.|(\A|/)(lib|libexec|runtime)/}) }
odie "The download contains libraries, and this formula installs only one file." if libraries

found.chmod 0755
bin.install found.to_s => program
