package dev.stardust.ops.cli;

import dev.stardust.vm.bundle.BundleContents;
import dev.stardust.vm.bundle.BundleFile;
import dev.stardust.vm.bundle.PackedVm;
import dev.stardust.vm.bundle.Signer;
import dev.stardust.vm.bundle.SigningKey;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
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
        description = "Looks at files of 'stardust pack', and makes keys to sign them with. It takes no node.",
        subcommands = {BundleCommand.Inspect.class, BundleCommand.Verify.class, BundleCommand.Keygen.class})
final class BundleCommand {
    /** A command that reads one. */
    abstract static class Reading implements Callable<Integer> {
        @Mixin
        private PasswordOption password;

        @Option(
                names = "--signers",
                paramLabel = "FILE",
                description =
                        "whom you trust: lines of .pub files (default: trusted-signers in the node's data folder)")
        private Path signers;

        @Parameters(paramLabel = "FILE", description = "its path, or its address on a web server")
        private String file;

        @Spec
        private CommandSpec spec;

        abstract int read(BundleFile bundle, BundleContents contents, Signer signer, PrintWriter out)
                throws IOException;

        @Override
        public final Integer call() throws IOException {
            try (BundleFile bundle = BundleRun.open(file)) {
                Path known = signers == null ? DataFolder.defaultPath().resolve(Signer.TRUSTED) : signers;
                Signer signer = bundle.signerOf(Signer.read(known));
                BundleContents contents =
                        bundle.contents(bundle.isEncrypted() ? bundle.key(password.read(bundle.toString())) : null);
                PrintWriter out = spec.commandLine().getOut();
                int code = read(bundle, contents, signer, out);
                out.flush();
                return code;
            }
        }

        static String words(BundleFile bundle, Signer signer) {
            return !bundle.isSigned()
                    ? "nobody"
                    : signer == null ? bundle.signer() + ", who is not known here" : signer.name();
        }
    }

    @Command(
            name = "inspect",
            mixinStandardHelpOptions = true,
            description = "Shows what VM is in a file, and who signed it.")
    static final class Inspect extends Reading {
        @Option(names = "--json", description = "its whole configuration")
        private boolean json;

        @Override
        int read(BundleFile bundle, BundleContents contents, Signer signer, PrintWriter out) throws IOException {
            PackedVm packed = contents.vm();
            if (json) {
                out.println(ApiClient.JSON.readTree(packed.json()).toPrettyString());
                return 0;
            }
            out.println("vm          " + packed.name());
            out.println("packed as   " + (packed.hasMemory() ? "memory and disks" : "disks alone") + " of "
                    + Printable.of(packed.made()));
            out.println("machine     " + packed.size());
            out.println("secrets     "
                    + (packed.secrets().isEmpty() ? "none" : Printable.of(String.join(", ", packed.secrets()))));
            if (packed.wants() != null) {
                out.println("ran with    " + Printable.of(packed.wants().options()));
            }
            out.println("chunks      " + contents.count() + ", " + Units.bytes(contents.rawBytes()) + " unpacked");
            out.println("encrypted   " + (bundle.isEncrypted() ? "yes" : "no"));
            out.println("signed by   " + words(bundle, signer));
            out.println("root        " + bundle.root());
            return 0;
        }
    }

    @Command(
            name = "verify",
            mixinStandardHelpOptions = true,
            description = "Reads all of a file; 0 if it is whole and signed by somebody whom you trust, else 6.")
    static final class Verify extends Reading {
        @Override
        int read(BundleFile bundle, BundleContents contents, Signer signer, PrintWriter out) throws IOException {
            try (ByteProgress bar = ByteProgress.of("reading " + bundle)) {
                contents.verify(bar::to);
            }
            out.println(bundle + ": whole, signed by " + words(bundle, signer));
            return signer == null ? CliException.REFUSED : 0;
        }
    }

    @Command(
            name = "keygen",
            mixinStandardHelpOptions = true,
            description = "Makes a key to sign with, for you alone, and FILE.pub for those who are to trust you.")
    static final class Keygen implements Callable<Integer> {
        @Option(
                names = "--name",
                paramLabel = "NAME",
                description = "what others are to call you (default: the file's)")
        private String name;

        @Parameters(paramLabel = "FILE")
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
