package dev.stardust.ops.tools.build;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Downloads and unpacks Debian packages with apt, without installing them. A package that the host's sources lack comes
 * from {@link DebianArchive}.
 */
public final class DebianPackages {
    /** The package that depends on the newest kernel for virtual machines. */
    private static final String CLOUD_KERNEL = "linux-image-cloud-amd64";

    private static final String KERNEL_FOR_ALL = "linux-image-amd64";
    private static final String APT = "apt";
    private static final Pattern CANDIDATE = Pattern.compile("(?m)^ +Candidate: (?!\\(none\\))(\\S+)$");
    private static final Pattern KERNEL = Pattern.compile("(?m)^ +Depends: (linux-image-[0-9]\\S*-cloud-amd64)$");
    private static final Pattern WHOLE_KERNEL = Pattern.compile("(?m)^ +Depends: (linux-image-[0-9]\\S*-amd64)$");

    /** The options for {@link DebianArchive}, or null before they are first needed. */
    private List<String> archive;

    /** The result of a query, and the apt options that select the sources that gave it. */
    private record Found(String text, List<String> options) {}

    /** The name of the package that has the newest kernel for virtual machines. */
    public String newestKernel() throws IOException {
        return ask(KERNEL, CLOUD_KERNEL, "depends").text();
    }

    /** The name of the package with the latest generic kernel, which has all drivers. */
    public String newestKernelWithAllDrivers() throws IOException {
        return ask(WHOLE_KERNEL, KERNEL_FOR_ALL, "depends").text();
    }

    /** The newest version of a package. */
    public String newestVersion(String name) throws IOException {
        return ask(CANDIDATE, name, "policy").text();
    }

    /** Returns the package file, downloading it unless it is cached. */
    Path download(String name, String version) throws IOException {
        String file = name + "_" + version.replaceAll("[^A-Za-z0-9.+~-]", ".") + ".deb";
        return BuildCache.file("packages/" + file, (deb, work) -> {
            download(name, version, work);
            Files.move(only(work), deb);
        });
    }

    /** Unpacks a version of a package into a directory, which is created. */
    public void unpack(String name, String version, Path directory) throws IOException {
        try (TemporaryDirectory temporary =
                TemporaryDirectory.in(directory.toAbsolutePath().getParent(), "deb-")) {
            Path work = temporary.path();
            download(name, version, work);
            Tool.run(
                    "dpkg",
                    "to unpack the package " + name,
                    List.of("dpkg-deb", "-x", only(work).toString(), directory.toString()),
                    new ToolSandbox().read(work).unpack(Files.createDirectories(directory)));
        }
    }

    private void download(String name, String version, Path into) throws IOException {
        // apt-get downloads into the working directory. As root it would drop to the user _apt, who cannot write there.
        String download = "cd \"$1\" && shift && apt-get -qq -o APT::Sandbox::User=root download \"$@\"";
        List<String> command = new ArrayList<>(List.of("sh", "-c", download, "sh", into.toString()));
        command.addAll(ask(CANDIDATE, name, "policy").options());
        command.add(name + "=" + version);
        Tool.run(APT, "to download the package " + name, command);
    }

    private Found ask(Pattern pattern, String name, String question) throws IOException {
        Tool.run(APT, "to find the package " + name, List.of("apt-cache", "--version"));
        Optional<String> fromHost = DebianArchive.isConfigured() ? Optional.empty() : askHost(pattern, name, question);
        if (fromHost.isPresent()) {
            return new Found(fromHost.get(), List.of());
        }
        if (archive == null) {
            archive = DebianArchive.aptOptions();
        }
        return new Found(
                query(archive, pattern, name, question)
                        .orElseThrow(() -> new IOException(
                                "the Debian mirror has no package " + name + ": set " + DebianArchive.MIRROR
                                        + " to a mirror that has all of " + DebianImage.USUAL_SUITE + " for amd64")),
                archive);
    }

    private static Optional<String> askHost(Pattern pattern, String name, String question) throws IOException {
        // Container images disable apt's index cache, which makes each query take seconds. apt refreshes this one as
        // needed.
        Path index = Files.createDirectories(BuildCache.directory()).resolve("apt-index.bin");
        // apt would also refresh the system's source cache, which only root can write.
        List<String> options = List.of("-o", "Dir::Cache::pkgcache=" + index, "-o", "Dir::Cache::srcpkgcache=");
        Optional<String> answer = query(options, pattern, name, question);
        String purpose = "to find the package " + name;
        // A new machine may have no package lists yet.
        if (answer.isEmpty()
                && ProcessUser.isRoot()
                && !Tool.run(APT, purpose, List.of("apt-get", "indextargets")).contains("Filename:")) {
            try {
                Tool.run(APT, purpose, List.of("apt-get", "-qq", "update"));
            } catch (InterruptedIOException e) {
                throw e;
            } catch (IOException e) {
                // One broken source fails the update. The other sources, or Debian's archive, may have the package.
            }
            return query(options, pattern, name, question);
        }
        return answer;
    }

    private static Optional<String> query(List<String> options, Pattern pattern, String name, String question)
            throws IOException {
        // Only 'policy' succeeds for an unknown package.
        String policy = aptCache(options, "policy", name);
        return candidate(policy).isEmpty()
                ? Optional.empty()
                : first(pattern, question.equals("policy") ? policy : aptCache(options, question, name));
    }

    private static String aptCache(List<String> options, String question, String name) throws IOException {
        // The patterns match only untranslated output.
        List<String> command = new ArrayList<>(List.of("env", "LC_ALL=C", "apt-cache", question, name));
        command.addAll(options);
        return Tool.run(APT, "to find the package " + name, command);
    }

    /** The version that {@code apt-cache policy} would install. */
    static Optional<String> candidate(String policy) {
        return first(CANDIDATE, policy);
    }

    /** Extracts the kernel package from the output of {@code apt-cache depends}. */
    static Optional<String> kernel(String depends) {
        return first(KERNEL, depends);
    }

    private static Optional<String> first(Pattern pattern, String text) {
        Matcher m = pattern.matcher(text);
        return m.find() ? Optional.of(m.group(1)) : Optional.empty();
    }

    /** Returns the only entry of a directory, and fails if there is not exactly one. */
    public static Path only(Path directory) throws IOException {
        try (Stream<Path> list = Files.list(directory)) {
            List<Path> all = list.toList();
            if (all.size() != 1) {
                throw new IOException("expected exactly one file in " + directory + ", but found " + all);
            }
            return all.get(0);
        }
    }
}
