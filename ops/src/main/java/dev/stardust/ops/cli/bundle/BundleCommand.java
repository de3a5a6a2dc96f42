package dev.stardust.ops.cli.bundle;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.cli.context.DataDirectory;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.vm.snapshot.bundle.BundleContents;
import dev.stardust.vm.snapshot.bundle.BundleFile;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.snapshot.bundle.Signer;
import dev.stardust.vm.snapshot.bundle.SigningKey;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "bundle",
        mixinStandardHelpOptions = true,
        description = {
            "Inspect and verify .smolmachine bundles, and create signing keys.",
            "A bundle is a .smolmachine file written by 'stardust pack'. These commands need no node."
        },
        footer = "stardust bundle inspect web.smolmachine",
        subcommands = {BundleCommand.Inspect.class, BundleCommand.Verify.class, BundleCommand.Keygen.class})
public final class BundleCommand {
    /** Base class for commands that open a bundle, decrypt it and look up its signer. */
    abstract static class BundleReader implements Callable<Integer> {
        @Mixin
        private PasswordOption password;

        @Option(
                names = "--signers",
                paramLabel = "FILE",
                description = "Read the trusted public keys from this file, one line of a .pub file per key (default:"
                        + " trusted-signers in the data directory).")
        private Path signers;

        @Parameters(paramLabel = "FILE", description = "Path or URL of the .smolmachine bundle.")
        private String file;

        @Spec
        private CommandSpec spec;

        abstract int read(BundleFile bundle, BundleContents contents, Signer signer, PrintWriter out)
                throws IOException;

        @Override
        public final Integer call() throws IOException {
            try (BundleFile bundle = BundleRun.open(file)) {
                Path known = signers == null ? DataDirectory.defaultPath().resolve(Signer.TRUSTED) : signers;
                Signer signer = bundle.signerOf(Signer.read(known));
                BundleContents contents =
                        bundle.contents(bundle.isEncrypted() ? bundle.key(password.read(bundle.toString())) : null);
                PrintWriter out = spec.commandLine().getOut();
                int code = read(bundle, contents, signer, out);
                out.flush();
                return code;
            }
        }

        String file() {
            return file;
        }

        static String words(BundleFile bundle, Signer signer) {
            return !bundle.isSigned()
                    ? "nobody"
                    : signer == null ? bundle.signer() + " (not a trusted key)" : signer.name();
        }
    }

    @Command(
            name = "inspect",
            mixinStandardHelpOptions = true,
            description = "Show the VM in a .smolmachine bundle and who signed it.",
            footer = "stardust bundle inspect web.smolmachine")
    static final class Inspect extends BundleReader {
        @Option(names = "--json", description = "Print the VM's full configuration as JSON.")
        private boolean json;

        @Override
        int read(BundleFile bundle, BundleContents contents, Signer signer, PrintWriter out) throws IOException {
            PackedVm packed = contents.vm();
            if (json) {
                out.println(Printable.ofJson(ApiClient.JSON
                        .readTree(packed.withoutRegionsKey().json())
                        .toPrettyString()));
                return 0;
            }
            out.println("vm          " + packed.name());
            out.println("packed as   " + packed.included() + " at " + Printable.of(packed.made()));
            out.println("machine     " + packed.size());
            out.println("secrets     "
                    + (packed.secrets().isEmpty() ? "none" : Printable.of(String.join(", ", packed.secrets()))));
            if (packed.wants() != null) {
                out.println("ran with    " + Printable.of(packed.wants().options()));
                out.println("run with    "
                        + new BundleDeclarations(Bundles.Declared.of(packed), List.of(), List.of())
                                .command(List.of(file())));
            }
            out.println("chunks      " + contents.count() + ", " + Sizes.format(contents.rawBytes()) + " unpacked");
            out.println("encrypted   " + (bundle.isEncrypted() ? "yes" : "no"));
            out.println("signed by   " + words(bundle, signer));
            out.println("root        " + bundle.root());
            return 0;
        }
    }

    @Command(
            name = "verify",
            mixinStandardHelpOptions = true,
            description = {
                "Check the integrity and signature of a .smolmachine bundle.",
                "Reads the whole file. Exits with code 0 if it is intact and signed by a trusted key, else"
                        + " with code 6."
            },
            footer = "stardust bundle verify --signers release.key.pub web.smolmachine")
    static final class Verify extends BundleReader {
        @Override
        int read(BundleFile bundle, BundleContents contents, Signer signer, PrintWriter out) throws IOException {
            try (ByteProgress bar = ByteProgress.of("reading " + bundle)) {
                contents.verify(bar::to);
            }
            out.println(bundle + ": intact, signed by " + words(bundle, signer));
            return signer == null ? CliException.REFUSED : 0;
        }
    }

    @Command(
            name = "keygen",
            mixinStandardHelpOptions = true,
            description = {
                "Create a key pair for signing .smolmachine bundles.",
                "Keep FILE private. Give FILE.pub to everyone who should trust your bundles."
            },
            footer = "stardust bundle keygen --name release release.key")
    static final class Keygen implements Callable<Integer> {
        @Option(
                names = "--name",
                paramLabel = "NAME",
                description = "Set the signer name that others see (default: the file name).")
        private String name;

        @Parameters(paramLabel = "FILE", description = "Private key file to create.")
        private Path file;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() throws IOException {
            String called = name == null ? file.getFileName().toString() : name;
            spec.commandLine()
                    .getOut()
                    .println(SigningKey.make(file, called).signer().line());
            spec.commandLine().getOut().flush();
            return 0;
        }
    }
}
