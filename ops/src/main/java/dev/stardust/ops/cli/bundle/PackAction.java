package dev.stardust.ops.cli.bundle;

import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.vm.snapshot.bundle.BundleWriter;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.snapshot.bundle.SigningKey;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** Base class for commands that write a VM or snapshot to a bundle (.smolmachine file). */
public abstract class PackAction implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private PasswordOption password;

    @ArgGroup
    private Memory memory;

    /** Mutually exclusive options for whether the bundle includes the VM's memory. */
    private static final class Memory {
        @Option(
                names = "--with-state",
                description = "Require the VM's memory: fail if the VM is not running or the snapshot has no memory"
                        + " (default: include memory if there is any).")
        private boolean with;

        @Option(
                names = "--disk-only",
                description = "Leave the memory out, so that the VM boots from its disks when the bundle is run.")
        private boolean without;
    }

    @Option(
            names = "--level",
            paramLabel = "N",
            description = "Set the zstd compression level, from 1 (fastest) to 19 (smallest) (default: 3).")
    private int level = 3;

    @Option(
            names = "--sign",
            paramLabel = "KEY",
            description = "Sign the bundle with this key file from 'stardust bundle keygen'.")
    private Path key;

    @Option(
            names = "--encrypt",
            description = "Encrypt the bundle with a password. Only an encrypted bundle includes persistent memory.")
    private boolean encrypt;

    @Spec
    private CommandSpec spec;

    protected int pack(String of, Path target) throws IOException {
        if (Files.isDirectory(target)
                || !Files.isDirectory(target.toAbsolutePath().getParent())) {
            throw new CliException(
                    CliException.USAGE,
                    "cannot write " + target + ": it is a directory, or its parent directory does not exist");
        }
        BundleWriter.Options options = options();
        Boolean wanted = memory == null ? null : Boolean.valueOf(memory.with && !memory.without);
        ApiClient client = node.client();
        PackedVm vm = prepare(client, of, wanted);
        if (vm.hasPersistentMemory() && !encrypt) {
            CliContext.current()
                    .err()
                    .println("stardust: the bundle omits the content of the persistent memory of " + of
                            + ": add --encrypt to include it");
        }
        if (vm.wants() != null && !vm.wants().folders().isEmpty()) {
            CliContext.current()
                    .err()
                    .println("stardust: the bundle has neither the files in the host directories of " + of
                            + " nor its memory, so the VM boots when the bundle is run");
        }
        try (ByteProgress bar = ByteProgress.of("packing " + of)) {
            BundleWriter.write(
                    target, vm, ids -> client.ask(Bundles.CHUNKS, ids).chunks(), options, bar::to);
        }
        PrintWriter out = spec.commandLine().getOut();
        out.printf(
                "%s: %s, %s%s%s%n",
                target,
                Sizes.format(Files.size(target)),
                vm.included(),
                encrypt ? ", encrypted" : "",
                key == null ? "" : ", signed by " + options.signer().signer().name());
        out.flush();
        return 0;
    }

    private PackedVm prepare(ApiClient client, String of, Boolean withMemory) throws IOException {
        KeyEnvelope envelope = encrypt ? new KeyEnvelope() : null;
        Bundles.Pack request = new Bundles.Pack(of, withMemory, encrypt, encrypt ? envelope.offer() : null);
        Bundles.Contents found = Jobs.run(client, Bundles.PACK, request, of, state -> {});
        PackedVm vm = PackedVm.ofJson(found.vm().toString(), "the node");
        return encrypt && found.sealedKey() != null ? vm.withRegionsKey(envelope.openKey(found.sealedKey())) : vm;
    }

    private BundleWriter.Options options() throws IOException {
        if (password.given() && !encrypt) {
            throw new CliException(CliException.USAGE, "--password-file requires --encrypt");
        }
        try {
            SigningKey signer = key == null ? null : SigningKey.read(key);
            return new BundleWriter.Options(level, encrypt ? password.choose("the new bundle") : null, signer);
        } catch (IllegalArgumentException e) {
            throw new CliException(CliException.USAGE, "--level: " + e.getMessage());
        }
    }
}
