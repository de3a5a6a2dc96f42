package dev.stardust.ops.build;

import dev.stardust.chunk.file.ProcessUser;
import dev.stardust.chunk.file.TemporaryDirectory;
import dev.stardust.chunk.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Downloads and unpacks Debian packages with apt, without installing them. */
public final class DebianPackages {
    /** The package that depends on the newest kernel for virtual machines. */
    private static final String CLOUD_KERNEL = "linux-image-cloud-amd64";

    private static final String KERNEL_FOR_ALL = "linux-image-amd64";
    private static final String APT = "apt";
    private static final Pattern CANDIDATE = Pattern.compile("(?m)^ +Candidate: (?!\\(none\\))(\\S+)$");
    private static final Pattern KERNEL = Pattern.compile("(?m)^ +Depends: (linux-image-[0-9]\\S*-cloud-amd64)$");
    private static final Pattern WHOLE_KERNEL = Pattern.compile("(?m)^ +Depends: (linux-image-[0-9]\\S*-amd64)$");

    private boolean updated;

    /** The name of the package that has the newest kernel for virtual machines. */
    public String newestKernel() throws IOException {
        return ask(KERNEL, CLOUD_KERNEL, "depends");
    }

    /** The name of the package with the latest generic kernel, which has all drivers. */
    public String newestKernelWithAllDrivers() throws IOException {
        return ask(WHOLE_KERNEL, KERNEL_FOR_ALL, "depends");
    }

    /** The newest version of a package. */
    public String newestVersion(String name) throws IOException {
        return ask(CANDIDATE, name, "policy");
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
    public void unpack(String name, String version, Path folder) throws IOException {
        try (TemporaryDirectory temporary =
                TemporaryDirectory.in(folder.toAbsolutePath().getParent(), "deb-")) {
            Path work = temporary.path();
            download(name, version, work);
            Tool.run(
                    "dpkg",
                    "to unpack the package " + name,
                    List.of("dpkg-deb", "-x", only(work).toString(), folder.toString()),
                    new ToolSandbox().read(work).unpack(Files.createDirectories(folder)));
        }
    }

    private static void download(String name, String version, Path into) throws IOException {
        // apt-get downloads into the working directory. As root it would drop to the user _apt, who cannot write there.
        String download = "cd \"$1\" && apt-get -qq -o APT::Sandbox::User=root download \"$2\"";
        Tool.run(
                APT,
                "to download the package " + name,
                List.of("sh", "-c", download, "sh", into.toString(), name + "=" + version));
    }

    private String ask(Pattern pattern, String name, String question) throws IOException {
        // Container images disable apt's index cache, which makes each query take seconds. apt refreshes this one as
        // needed.
        Path index = Files.createDirectories(BuildCache.folder()).resolve("apt-index.bin");
        // apt would also refresh the system's source cache, which only root can write.
        List<String> query = List.of(
                "apt-cache", "-o", "Dir::Cache::pkgcache=" + index, "-o", "Dir::Cache::srcpkgcache=", question, name);
        String purpose = "to find the package " + name;
        Optional<String> answer = first(pattern, Tool.run(APT, purpose, query));
        if (answer.isEmpty() && !updated && ProcessUser.isRoot()) {
            updated = true;
            Tool.run(APT, purpose, List.of("apt-get", "-qq", "update"));
            answer = first(pattern, Tool.run(APT, purpose, query));
        }
        return answer.orElseThrow(() -> new IOException("apt cannot find the package " + name
                + ": run 'sudo apt-get update'. This requires Debian's amd64 repositories, which other"
                + " distributions do not have"));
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
    public static Path only(Path folder) throws IOException {
        try (Stream<Path> list = Files.list(folder)) {
            List<Path> all = list.toList();
            if (all.size() != 1) {
                throw new IOException("expected exactly one file in " + folder + ", but found " + all);
            }
            return all.get(0);
        }
    }
}
