package dev.stardust.chunk.http;

import dev.stardust.cluster.security.Trust;
import dev.stardust.cluster.security.cipher.GcmProvider;
import dev.stardust.cluster.text.TextEncodingException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import javax.net.ssl.SSLSocketFactory;

/**
 * Private certificate authorities in {@code certs.d/HOST[:PORT]/*.crt}, as Docker and Podman keep them (containers-certs.d(5)). The
 * files are read for each request, so a new one needs no restart.
 */
final class CaDirectories {
    /** The CA bundles of Debian and Arch, of Fedora, and of SUSE. */
    private static final List<String> HOST_BUNDLES =
            List.of("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem");

    private final List<Path> roots = new ArrayList<>();

    /** The JDK reuses a connection only for the same factory. */
    private final Map<Set<X509Certificate>, SSLSocketFactory> factories = new ConcurrentHashMap<>();

    private List<X509Certificate> hostAuthorities;

    /** {@code data} is the node's data directory, or null. */
    CaDirectories(Map<String, String> environment, Path data) {
        if (data != null) {
            roots.add(data.resolve("certs.d"));
        }
        Path home = Path.of(environment.getOrDefault("HOME", System.getProperty("user.home")));
        String config = environment.getOrDefault("XDG_CONFIG_HOME", "");
        roots.add((config.isEmpty() ? home.resolve(".config") : Path.of(config)).resolve("containers/certs.d"));
        roots.add(home.resolve(".docker/certs.d"));
        roots.add(Path.of("/etc/containers/certs.d"));
        roots.add(Path.of("/etc/docker/certs.d"));
    }

    /** Returns where to tell the user to put the authority of {@code HOST[:PORT]}. */
    Path suggestedFile(String site) {
        return roots.get(0).resolve(site).resolve("ca.crt");
    }

    /** Returns a factory that also trusts the authorities of these sites, or null if Java's default suffices. */
    SSLSocketFactory socketsFor(String... sites) throws IOException {
        GcmProvider.install();
        Set<X509Certificate> authorities = new LinkedHashSet<>(hostAuthorities());
        Set<String> names = new LinkedHashSet<>();
        for (String site : sites) {
            String host = site.replaceFirst(":[0-9]+$", "");
            names.addAll(List.of(host, host.equals(site) ? host + ":443" : site));
        }
        for (Path root : roots) {
            for (String name : names) {
                read(root.resolve(name), authorities);
            }
        }
        return authorities.isEmpty()
                ? null
                : factories.computeIfAbsent(
                        authorities, all -> Trust.systemAnd(List.copyOf(all)).getSocketFactory());
    }

    /** The Java runtime of a package has no CAs of its own, because the host's updates would not reach them. */
    private synchronized List<X509Certificate> hostAuthorities() throws IOException {
        if (hostAuthorities == null) {
            Optional<Path> bundle =
                    HOST_BUNDLES.stream().map(Path::of).filter(Files::exists).findFirst();
            if (bundle.isEmpty() || Files.exists(Path.of(System.getProperty("java.home"), "lib/security/cacerts"))) {
                return List.of();
            }
            try {
                // The system concatenates files of any encoding into its bundle. Only the ASCII blocks matter.
                hostAuthorities = Trust.pemCertificates(Files.readString(bundle.get(), StandardCharsets.ISO_8859_1));
            } catch (CertificateException e) {
                throw new ConnectionSetupException(
                        bundle.get() + " is damaged. Reinstall the package ca-certificates", e);
            }
        }
        return hostAuthorities;
    }

    private static void read(Path directory, Set<X509Certificate> authorities) throws IOException {
        if (!Files.isDirectory(directory) || !Files.isReadable(directory)) {
            return;
        }
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "*.crt")) {
            for (Path file : files) {
                try {
                    authorities.addAll(Trust.certificates(file));
                } catch (TextEncodingException e) {
                    throw new ConnectionSetupException(e.getMessage(), e);
                } catch (CertificateException | IOException e) {
                    throw new ConnectionSetupException(
                            file + " is not a readable certificate in PEM or DER format. Replace or remove the file",
                            e);
                }
            }
        }
    }
}
