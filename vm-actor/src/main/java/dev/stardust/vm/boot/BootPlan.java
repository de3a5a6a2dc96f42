package dev.stardust.vm.boot;

import dev.stardust.chunk.format.ContainerConfig;
import dev.stardust.chunk.format.DiskFile;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.boot.BootRequest.Mode;
import dev.stardust.vm.spec.GuestSetup;
import dev.stardust.vm.spec.Signals;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.Kernels;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The boot settings chosen for an image that is being imported, before any of it is stored.
 *
 * @param boot the settings, without {@link ImageBoot#own} yet; null for a data disk
 * @param own the image's own kernel in the form to be stored, or null
 * @param initrd the initrd of that kernel, or null
 * @param notes messages for the user, one sentence each
 */
public record BootPlan(ImageBoot boot, KernelFile own, Path initrd, List<String> notes) {
    private static final String IMAGES_OWN_INIT = "/sbin/init";

    /**
     * Inspects the image and chooses its boot settings.
     *
     * @param disk the image being imported
     * @param work an empty directory for copies of a kernel and an initrd
     */
    public static BootPlan of(BootRequest request, DiskFile disk, Kernels kernels, Path work) throws IOException {
        if (request.mode() == Mode.NONE) {
            return new BootPlan(null, null, null, List.of());
        }
        Planner planner = new Planner(request, disk, kernels);
        return disk.container().isPresent()
                ? planner.container(disk.container().get(), ImageBoot.EXT4)
                : planner.disk(work);
    }

    /** Chooses the boot settings of a layered container image. */
    public static BootPlan ofLayers(BootRequest request, ContainerConfig config, Kernels kernels) {
        return new Planner(request, null, kernels).container(config, ImageBoot.LAYERS);
    }

    private static final class Planner {
        private final BootRequest request;
        private final DiskFile disk;
        private final Kernels kernels;
        private final List<String> notes = new ArrayList<>();

        Planner(BootRequest request, DiskFile disk, Kernels kernels) {
            this.request = request;
            this.disk = disk;
            this.kernels = kernels;
        }

        BootPlan container(ContainerConfig config, String rootType) {
            boolean own = request.command().isEmpty();
            Integer signal = config.stopSignal() == null
                    ? null
                    : Signals.number(config.stopSignal()).orElse(null);
            Workload workload = Workload.builder()
                    .command(own ? config.command() : request.command())
                    .variables(config.variables())
                    // Docker starts in the root directory, and images name their programs relative to it.
                    .folder(config.folder() == null ? "/" : config.folder())
                    .user(config.user())
                    .entrypoint(own && config.entrypoint() > 0 ? config.entrypoint() : null)
                    .setup(GuestSetup.stoppedBy(signal))
                    .build();
            return shared(ImageBoot.WHOLE_DISK, rootType, ImageBoot.AGENT, "", workload);
        }

        BootPlan disk(Path work) throws IOException {
            FoundSystem found = inspect(work);
            notes.addAll(found.notes());
            boolean chosen = request.kernel() != null || request.root() != null || request.mode() == Mode.WANTED;
            if (found.kernel() != null && request.kernel() == null) {
                KernelFile own = own(found);
                if (own != null) {
                    String type = request.root() == null ? found.rootType() : type(request.root());
                    ImageBoot boot = boot(found.root(), type, IMAGES_OWN_INIT, found.args(), workload());
                    return new BootPlan(boot, own, found.kernel().initrd(), notes);
                }
            }
            if (!chosen) {
                if (found.root() != null) {
                    notes.add(
                            "the image has a root file system but no kernel, so it is treated as a data disk: import it"
                                    + " with --boot to run it");
                }
                return new BootPlan(null, null, null, notes);
            }
            String root = request.root() == null ? found.root() : request.root();
            if (root == null) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        disk.name()
                                + " cannot be booted: no root filesystem with /etc/os-release, /sbin/init or /bin/sh was"
                                + " found in it"
                                + notes.stream().map(note -> "; " + note).reduce("", String::concat)
                                + "; specify the root with --root, or import it as a data disk with --no-boot");
            }
            if (root.startsWith("/dev/mapper/")) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        disk.name() + " cannot be booted: its root is the logical volume " + root
                                + ", which needs the image's own kernel and initrd, but the image has no usable ones; import"
                                + " it as a data disk with --no-boot");
            }
            String type = request.rootType() != null ? request.rootType() : type(root);
            boolean init = found.init() != null || (found.root() == null && request.root() != null);
            if (!init && !found.shell() && request.init() == null) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        disk.name()
                                + " cannot be booted: it has neither /sbin/init nor /bin/sh; specify the first process with"
                                + " --init, or import it as a data disk with --no-boot");
            }
            return shared(root, type, init ? IMAGES_OWN_INIT : ImageBoot.AGENT, found.args(), workload());
        }

        private FoundSystem inspect(Path work) throws IOException {
            try {
                return SystemFinder.find(disk.path(), work);
            } catch (IOException e) {
                if (request.mode() == Mode.WANTED) {
                    throw new ClusterException(ErrorCode.REFUSED, disk.name() + ": " + e.getMessage());
                }
                return new FoundSystem(
                        "",
                        null,
                        null,
                        null,
                        false,
                        null,
                        "",
                        List.of("the image is treated as a data disk, because its contents could not be inspected: "
                                + e.getMessage()));
            }
        }

        /** Returns null if the image's kernel is not bootable. */
        private KernelFile own(FoundSystem found) throws IOException {
            try {
                KernelFile own = KernelFile.of(
                        found.kernel().kernel(), found.kernel().kernel().getParent());
                // The version inside the kernel takes precedence over its file name.
                return own.version().isEmpty()
                        ? new KernelFile(found.kernel().version(), own.file(), own.unpacked(), own.original())
                        : own;
            } catch (BadKernelException e) {
                String path = found.kernel().kernel().toString();
                notes.add("the image's own kernel " + found.kernel().version() + " cannot be booted: "
                        + e.getMessage().replace(path + ": ", "").replace(path, "it"));
                return null;
            }
        }

        private String type(String root) throws IOException {
            return SystemFinder.typeOf(disk.path(), root).orElse(ImageBoot.EXT4);
        }

        private Workload workload() {
            return request.command().isEmpty()
                    ? null
                    : Workload.builder().command(request.command()).build();
        }

        /** Plans a boot with one of the cluster's kernels. */
        private BootPlan shared(String root, String type, String init, String args, Workload workload) {
            if (request.kernel() == null) {
                notes.add("the image boots with the cluster's default kernel"
                        + (kernels.standard() == null
                                ? ", but none is set yet: see 'stardust kernel import --help'"
                                : ", currently " + kernels.standard()));
            }
            return new BootPlan(boot(root, type, init, args, workload), null, null, notes);
        }

        private ImageBoot boot(String root, String type, String init, String args, Workload workload) {
            return new ImageBoot(
                    request.kernel(),
                    null,
                    request.root() == null ? root : request.root(),
                    request.rootType() == null ? type : request.rootType(),
                    request.init() == null ? init : request.init(),
                    request.args() == null ? args : rootFlags(args) + request.args(),
                    workload);
        }

        /**
         * Returns the detected rootflags options, which are kept even if the user sets other options, unless the user
         * sets the root.
         */
        private String rootFlags(String found) {
            return request.root() != null
                    ? ""
                    : Stream.of(found.split(" "))
                            .filter(word -> word.matches("(stardust\\.)?rootflags=.*"))
                            .map(word -> word + " ")
                            .collect(Collectors.joining());
        }
    }
}
