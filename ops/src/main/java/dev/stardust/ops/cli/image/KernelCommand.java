package dev.stardust.ops.cli.image;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.NameLoop;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Kernel;
import dev.stardust.ops.resource.Named;
import java.io.PrintWriter;
import java.nio.file.Files;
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
        name = "kernel",
        mixinStandardHelpOptions = true,
        description = "Manage the Linux kernels that images boot with.",
        footer = "stardust kernel ls",
        subcommands = {
            KernelCommand.Import.class,
            KernelCommand.Ls.class,
            KernelCommand.SetKernel.class,
            KernelCommand.SetDefault.class,
            KernelCommand.Remove.class
        })
public final class KernelCommand {
    @Command(
            name = "import",
            mixinStandardHelpOptions = true,
            description = {
                "Import a Linux kernel.",
                "FILE is a vmlinuz (bzImage), a vmlinux (ELF), or a Debian package"
                        + " (linux-image-VERSION.deb), whose modules are imported too. The first kernel becomes the"
                        + " default."
            },
            footer = "stardust kernel import --name custom --modules modules.tar vmlinuz")
    static final class Import implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Mixin
        private OutputOptions output;

        @Option(
                names = "--name",
                paramLabel = "NAME",
                description = "Name the kernel (default: derived from its version).")
        private String name;

        @Option(
                names = "--modules",
                paramLabel = "DIR|TAR",
                description = "Also import the kernel's modules: a directory or tar archive that contains"
                        + " lib/modules/VERSION, or the VERSION directory itself.")
        private Path modules;

        @Parameters(paramLabel = "FILE", description = "Local kernel file or Debian package.")
        private Path file;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() {
            requireReadable(file);
            if (modules != null) {
                requireReadable(modules);
            }
            Kernel kernel = KernelImport.byNode(node.client(), name, file, modules);
            output.print(
                    spec.commandLine().getOut(),
                    kernel,
                    out -> out.printf(
                            "%s: Linux %s, %s, modules %s, sha256 %s%s%n",
                            kernel.name(),
                            kernel.version(),
                            Sizes.format(kernel.sizeBytes()),
                            modules(kernel),
                            kernel.sha256(),
                            kernel.isDefault() ? "; it is now the default kernel" : ""));
            return 0;
        }

        private static void requireReadable(Path file) {
            if (!Files.isReadable(file)) {
                throw new CliException(CliException.NOT_FOUND, "cannot read " + file + ": check the path");
            }
        }
    }

    private static String modules(Kernel kernel) {
        long bytes = kernel.modulesBytes();
        return bytes == 0 ? "-" : Sizes.format(bytes);
    }

    @Command(name = "ls", mixinStandardHelpOptions = true, description = "List kernels.", footer = "stardust kernel ls")
    static final class Ls extends ResultCommand<Kernel[]> {
        @Override
        protected Kernel[] fetch(ApiClient client) {
            return client.ask(Images.KERNELS, null);
        }

        @Override
        protected void show(PrintWriter out, Kernel[] kernels) {
            TextTable table = new TextTable("NAME", "VERSION", "MODULES", "ORIGIN", "SHA256", "DEFAULT");
            for (Kernel k : kernels) {
                table.row(k.name(), k.version(), modules(k), k.origin(), k.sha256(), k.isDefault() ? "yes" : "");
            }
            table.print(out);
        }
    }

    @Command(
            name = "set",
            mixinStandardHelpOptions = true,
            description = {
                "Restart a VM with another kernel.",
                "The VM keeps its disks and its persistent memory. A stopped VM is started. For Secure Boot, the new initrd is approved, but not a changed command line."
            },
            footer = "stardust kernel set cache custom")
    static final class SetKernel extends ResultCommand<Named> {
        @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
        private String vm;

        @Parameters(index = "1", paramLabel = "KERNEL", description = "Name of an imported kernel.")
        private String kernel;

        @Override
        protected Named fetch(ApiClient client) {
            return Jobs.result(client, Images.SET_KERNEL, new Images.KernelChoice(kernel), "", vm);
        }

        @Override
        protected void show(PrintWriter out, Named changed) {
            out.println(changed.name());
        }
    }

    @Command(
            name = "set-default",
            mixinStandardHelpOptions = true,
            description = {"Set the kernel for images that do not specify one.", "Existing VMs keep their kernel."},
            footer = "stardust kernel set-default custom")
    static final class SetDefault implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Parameters(paramLabel = "NAME", description = "Name of the kernel.")
        private String name;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() {
            node.client().ask(Images.SET_DEFAULT_KERNEL, null, name);
            spec.commandLine().getOut().println(name);
            spec.commandLine().getOut().flush();
            return 0;
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = {"Remove kernels that no image uses.", "Existing VMs keep their kernel."},
            footer = "stardust kernel rm custom")
    static final class Remove implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Option(
                names = {"-f", "--force"},
                description = "Allow removing the default kernel.")
        private boolean force;

        @Parameters(arity = "1..*", paramLabel = "NAME", description = "Kernels to remove.")
        private List<String> names;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() {
            ApiClient client = node.client();
            return NameLoop.print(spec, names, name -> {
                client.tree(Images.REMOVE_KERNEL, null, force ? "force=true" : "", name);
                return name;
            });
        }
    }
}
