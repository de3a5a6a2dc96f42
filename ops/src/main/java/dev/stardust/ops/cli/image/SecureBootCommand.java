package dev.stardust.ops.cli.image;

import dev.stardust.cluster.text.EncodedText;
import dev.stardust.cluster.text.TextEncodingException;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.EachNameCommand;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.SecureBoot;
import dev.stardust.ops.resource.SecureBoot.TrustEntry;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.vm.boot.secure.BuildFiles;
import dev.stardust.vm.boot.secure.BuildSignature;
import dev.stardust.vm.boot.secure.Certificates;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "secure-boot",
        mixinStandardHelpOptions = true,
        description = "Manage which boots receive a VM's persistent memory.",
        footer = "stardust secure-boot ls",
        subcommands = {
            SecureBootCommand.Trust.class,
            SecureBootCommand.Sign.class,
            SecureBootCommand.Ls.class,
            SecureBootCommand.Untrust.class,
            SecureBootCommand.Approve.class
        })
public final class SecureBootCommand {
    private static final int MAX_FILE_BYTES = 1 << 20;
    private static final int ID_DIGITS = 12;

    /** Also reads pipes, so that a decrypted key need not be written to a disk. */
    private static byte[] read(Path file) {
        try (InputStream in = new FileInputStream(file.toFile())) {
            byte[] bytes = new byte[MAX_FILE_BYTES];
            int length = in.readNBytes(bytes, 0, bytes.length);
            if (in.read() >= 0) {
                throw new CliException(
                        CliException.USAGE, file + " is too large for a certificate or a key: check the path");
            }
            return Arrays.copyOf(bytes, length);
        } catch (IOException e) {
            throw new CliException(
                    CliException.NOT_FOUND, "cannot read " + file + ": check the path and its permissions");
        }
    }

    /** A command that prints certificates and builds. */
    abstract static class Listing extends ResultCommand<TrustEntry[]> {
        @Override
        protected void show(PrintWriter out, TrustEntry[] entries) {
            TextTable table = new TextTable("ID", "TYPE", "SIGNER", "SIGNED");
            for (TrustEntry entry : entries) {
                table.row(
                        entry.name().substring(0, ID_DIGITS),
                        entry.type(),
                        Objects.requireNonNullElse(entry.subject(), "(no longer trusted)"),
                        Objects.requireNonNullElse(entry.added(), "-"));
            }
            table.print(out);
        }
    }

    @Command(
            name = "trust",
            mixinStandardHelpOptions = true,
            description = "Trust certificates to sign kernels and Stardust builds.",
            footer = "stardust secure-boot trust db.crt /usr/share/shim/debian-uefi-ca.der")
    static final class Trust extends Listing {
        @Parameters(arity = "1..*", paramLabel = "FILE", description = "Local certificate files, PEM or DER.")
        private List<Path> files;

        @Override
        protected TrustEntry[] fetch(ApiClient client) {
            // Parsed here, so that a private key in the same file is not sent to the node.
            List<X509Certificate> certificates = files.stream()
                    .flatMap(file -> certificates(file).stream())
                    .distinct()
                    .toList();
            return certificates.stream()
                    .map(certificate ->
                            client.ask(SecureBoot.TRUST, new SecureBoot.NewCertificate(Certificates.pem(certificate))))
                    .toArray(TrustEntry[]::new);
        }

        private static List<X509Certificate> certificates(Path file) {
            List<X509Certificate> found;
            try {
                found = Certificates.parse(file.toString(), read(file));
            } catch (TextEncodingException e) {
                throw new CliException(CliException.USAGE, e.getMessage());
            }
            if (found.isEmpty()) {
                throw new CliException(
                        CliException.USAGE,
                        "cannot trust " + file
                                + ": it is not an X.509 certificate in PEM or DER format. Pass the certificate, not its key");
            }
            return found;
        }
    }

    @Command(
            name = "sign",
            mixinStandardHelpOptions = true,
            description = {
                "Sign the list of this Stardust installation's files.",
                "The signature covers every host that runs the same build. Before an upgrade, run this command from the new build. The key is not sent to the cluster."
            },
            footer = "stardust secure-boot sign --key db.key")
    static final class Sign extends Listing {
        @Option(
                names = "--key",
                required = true,
                paramLabel = "FILE",
                description = "Sign with this private key (PEM) of a trusted certificate.")
        private Path key;

        @Override
        protected TrustEntry[] fetch(ApiClient client) {
            try {
                String files = new BuildFiles(Installation.classPath()).list();
                return new TrustEntry[] {
                    client.ask(
                            SecureBoot.ADD_BUILD,
                            new SecureBoot.NewBuild(
                                    files, BuildSignature.sign(files, EncodedText.decode("the file", read(key)))))
                };
            } catch (GeneralSecurityException | TextEncodingException e) {
                throw new CliException(
                        CliException.USAGE,
                        "cannot sign with " + key + ": " + e.getMessage()
                                + ". It must be a private key; for an encrypted or DER key, use --key <(openssl pkey -in "
                                + key + ")");
            } catch (IOException e) {
                throw new UncheckedIOException("cannot read Stardust's files: " + e.getMessage(), e);
            }
        }
    }

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "List trusted certificates and signed builds.",
            footer = "stardust secure-boot ls")
    static final class Ls extends Listing {
        @Override
        protected TrustEntry[] fetch(ApiClient client) {
            return client.ask(SecureBoot.LIST, null);
        }
    }

    @Command(
            name = "untrust",
            mixinStandardHelpOptions = true,
            description = {
                "Remove trusted certificates or signed builds.",
                "Running VMs keep their regions until their next boot."
            },
            footer = "stardust secure-boot untrust 079646974bce")
    static final class Untrust extends EachNameCommand {
        @Parameters(arity = "1..*", paramLabel = "ID", description = "Ids from 'stardust secure-boot ls'.")
        private List<String> ids;

        @Override
        protected List<String> names() {
            return ids;
        }

        @Override
        protected String apply(ApiClient client, String id) {
            return client.ask(SecureBoot.UNTRUST, null, id).name();
        }
    }

    @Command(
            name = "approve",
            mixinStandardHelpOptions = true,
            description = {
                "Approve the current initrd and kernel command line of VMs.",
                "Withheld regions return when the VM restarts with a trusted kernel."
            },
            footer = "stardust secure-boot approve cache")
    static final class Approve extends EachNameCommand {
        @Parameters(arity = "1..*", paramLabel = "VM", description = "VMs to approve.")
        private List<String> vms;

        @Override
        protected List<String> names() {
            return vms;
        }

        @Override
        protected String apply(ApiClient client, String vm) {
            return client.ask(SecureBoot.APPROVE, null, vm).name();
        }
    }
}
