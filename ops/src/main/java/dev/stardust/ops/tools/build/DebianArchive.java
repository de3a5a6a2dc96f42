package dev.stardust.ops.tools.build;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.chunk.store.file.Tool;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.regex.Pattern;

/**
 * Debian's package archive, for hosts whose apt has other sources. apt runs with private sources, keys and lists in the
 * user's cache, so it needs no root and leaves the host's packages alone. The host's proxy settings still apply.
 */
final class DebianArchive {
    static final String MIRROR = "STARDUST_DEBIAN_MIRROR";
    static final String KEYRING = "STARDUST_DEBIAN_KEYRING";

    /**
     * The automatic signing keys of Debian 12 and 13, for the main and the security archive. Other distributions have no
     * Debian keyring, or one that is as old as their own release.
     */
    private static final String BUNDLED_KEYS = "debian-archive-keys.gpg";

    private static final Path HOST_KEYS = Path.of("/usr/share/keyrings/debian-archive-keyring.gpg");
    private static final Pattern SOURCE = Pattern.compile("(?m)^deb (?:\\[.*] )?(\\S+ \\S+ main)$");

    /** Mirrors delete superseded packages, so old lists name files that no longer exist. */
    private static final Duration LIST_LIFETIME = Duration.ofDays(1);

    /** apt reads this after the host's configuration, which may accept unsigned sources or run hooks. */
    private static final String CONFIGURATION =
            """
            #clear APT::Update;
            #clear APT::Default-Release;
            #clear APT::Architectures;
            APT::Architecture "amd64";
            APT::Update::Error-Mode "any";
            APT::Sandbox::User "root";
            APT::Get::AllowUnauthenticated "false";
            Acquire::AllowInsecureRepositories "false";
            Acquire::AllowWeakRepositories "false";
            Acquire::AllowDowngradeToInsecureRepositories "false";
            Acquire::AllowReleaseInfoChange::Suite "true";
            Dir::Etc::SourceList "@/sources.list";
            Dir::Etc::SourceParts "@/empty";
            Dir::Etc::Preferences "@/empty/none";
            Dir::Etc::PreferencesParts "@/empty";
            Dir::Etc::Trusted "@/empty/none";
            Dir::Etc::TrustedParts "@/keys";
            Dir::State::Lists "@/lists";
            Dir::State::status "/dev/null";
            Dir::Cache "@";
            Dir::Cache::pkgcache "index.bin";
            Dir::Cache::srcpkgcache "";
            """;

    private DebianArchive() {}

    /** Whether the user has chosen a mirror, which then replaces the host's sources. */
    static boolean isConfigured() {
        return !setting(MIRROR).isEmpty();
    }

    /** Returns the user's mirror and keyring as part of a cache key, which is empty by default. */
    static String settings() {
        return setting(MIRROR) + setting(KEYRING);
    }

    /** Returns "URL SUITE main" for each source that the user has chosen. */
    static List<String> configuredSources(String suite) throws IOException {
        if (!isConfigured()) {
            return List.of();
        }
        List<String> sources = new ArrayList<>();
        for (String url : setting(MIRROR).split(",", 2)) {
            if (!url.matches("[a-z+]+:/[^\\s,#\"]+")) {
                throw new IOException(
                        MIRROR
                                + " is invalid: set it to the URL of a Debian mirror, optionally followed by a comma and the URL of a security mirror");
            }
            if (url.matches("[^/]*//[^/]*@.*")) {
                throw new IOException(MIRROR
                        + " contains credentials, which built images would keep: move them to /etc/apt/auth.conf");
            }
            // With file:, apt would keep links into the mirror instead of verified copies.
            sources.add(url.replaceFirst("^file:", "copy:") + " " + suite + (sources.isEmpty() ? "" : "-security")
                    + " main");
        }
        return sources;
    }

    /** Returns mmdebstrap's default sources. Its hook takes them away before anything is downloaded. */
    static List<String> defaultSources(Path work) throws IOException {
        Path list = work.resolve("sources.list");
        try {
            Tool.run(
                    "mmdebstrap",
                    "to find a Debian mirror",
                    List.of(
                            "mmdebstrap",
                            "--quiet",
                            "--mode=chrootless",
                            "--variant=extract",
                            "--skip=check/chrootless",
                            "--skip=update",
                            "--setup-hook=mv \"$1/etc/apt/sources.list\" \"$1/..\"",
                            DebianImage.USUAL_SUITE,
                            work.resolve("root").toString()));
        } catch (IOException e) {
            // A version that cannot skip the update fails after the hook.
            if (!Files.exists(list)) {
                throw e;
            }
        }
        List<String> sources = SOURCE.matcher(Files.readString(list))
                .results()
                .map(match -> match.group(1))
                .toList();
        if (sources.isEmpty()) {
            throw new IOException("mmdebstrap has no default Debian mirror");
        }
        return sources;
    }

    /**
     * Returns the trusted keys as a binary OpenPGP keyring. It includes the host's Debian keyring, which may be newer, and
     * which mmdebstrap would otherwise use instead.
     */
    static byte[] keys() throws IOException {
        ByteArrayOutputStream keys = new ByteArrayOutputStream();
        try (InputStream bundled = DebianArchive.class.getResourceAsStream(BUNDLED_KEYS)) {
            bundled.transferTo(keys);
        }
        if (Files.isReadable(HOST_KEYS)) {
            Files.copy(HOST_KEYS, keys);
        }
        if (!setting(KEYRING).isEmpty()) {
            Path file = ProcessContext.current().directory().resolve(setting(KEYRING));
            byte[] own = Files.isRegularFile(file) ? Files.readAllBytes(file) : new byte[0];
            // Every OpenPGP packet starts with a set bit.
            if (own.length == 0 || (own[0] & 0x80) == 0) {
                throw new IOException(KEYRING + " names " + file
                        + ", which is not a binary keyring: create one with 'gpg --export' or 'gpg --dearmor'");
            }
            keys.writeBytes(own);
        }
        return keys.toByteArray();
    }

    /** Downloads and verifies the package lists unless they are recent. Returns the options that make apt use them. */
    static List<String> aptOptions() throws IOException {
        List<String> configured = configuredSources(DebianImage.USUAL_SUITE);
        byte[] keys = keys();
        // Lists that were verified with other keys must not be reused.
        String identity = DebianImage.USUAL_SUITE
                + configured
                + BuildCache.directory()
                + CONFIGURATION
                + UUID.nameUUIDFromBytes(keys);
        String name = "apt/" + UUID.nameUUIDFromBytes(identity.getBytes(StandardCharsets.UTF_8));
        Path directory = BuildCache.directory().resolve(name).toAbsolutePath();
        Files.createDirectories(directory.resolve("lists/partial"));
        Files.createDirectories(directory.resolve("empty"));
        BuildCache.file(name + "/keys/debian.gpg", (file, work) -> Files.write(file, keys));
        BuildCache.file(
                name + "/apt.conf",
                (file, work) -> Files.writeString(file, CONFIGURATION.replace("@", directory.toString())));
        List<String> options = List.of("--config-file=" + directory.resolve("apt.conf"));
        try {
            BuildCache.file(
                    name + "/sources.list",
                    (file, work) -> Files.write(
                            file,
                            (configured.isEmpty() ? defaultSources(work) : configured)
                                    .stream()
                                            .map(source -> "deb [target=Packages] " + source)
                                            .toList()));
            update(directory, options.get(0));
        } catch (InterruptedIOException e) {
            throw e;
        } catch (IOException e) {
            throw new IOException(
                    e.getMessage() + "\nSet " + MIRROR + " to choose a mirror, or " + KEYRING
                            + " to trust a mirror's own key",
                    e);
        }
        return options;
    }

    private static void update(Path directory, String option) throws IOException {
        Path updated = directory.resolve("updated");
        boolean hasLists = Files.exists(updated);
        if (hasLists
                && Files.getLastModifiedTime(updated)
                        .toInstant()
                        .plus(LIST_LIFETIME)
                        .isAfter(Instant.now())) {
            return;
        }
        try {
            // apt fails instead of waiting for a concurrent update.
            Tool.run(
                    "apt",
                    "to download Debian's signed package lists",
                    List.of("flock", directory.toString(), "apt-get", option, "-qq", "update"));
            Files.writeString(updated, Instant.now().toString());
        } catch (IOException e) {
            // apt keeps the lists that it verified earlier. With them, cached packages work offline.
            if (!hasLists || e instanceof InterruptedIOException) {
                throw e;
            }
            System.err.println("stardust: warning: using Debian's package lists of "
                    + Files.getLastModifiedTime(updated) + ": " + e.getMessage());
        }
    }

    private static String setting(String name) {
        return ProcessContext.current().environment().getOrDefault(name, "").strip();
    }
}
