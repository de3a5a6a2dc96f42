package dev.stardust.vm.state;

/**
 * The resolved kernel, initrd and root settings with which a VM boots Linux from an image.
 *
 * @param kernel the kernel, or null if the disk belongs to a container
 * @param initrd the image's own initrd, or null for Stardust's
 * @param modules a tar of the kernel modules for Stardust's initrd, or null
 * @param root as in {@link ImageBoot}
 * @param rootType as in {@link ImageBoot}
 * @param init as in {@link ImageBoot}
 * @param args as in {@link ImageBoot}
 */
public record ImageLinux(
        StoredFile kernel,
        StoredFile initrd,
        StoredFile modules,
        String root,
        String rootType,
        String init,
        String args) {
    /** Returns a copy that boots an imported kernel. An image's own initrd has the wrong modules, so Stardust's replaces it. */
    public ImageLinux withKernel(KernelEntry other) {
        return new ImageLinux(other.image(), null, other.modules(), root, rootType, init, args);
    }

    /** Returns a copy without the kernel's signed original, which only Secure Boot needs. */
    public ImageLinux withoutSignedOriginal() {
        return kernel == null
                ? this
                : new ImageLinux(kernel.withSignedOriginal(null), initrd, modules, root, rootType, init, args);
    }

    static ImageLinux of(ImageBoot boot, Kernels kernels, String vm) {
        if (boot.own() != null) {
            return new ImageLinux(
                    boot.own().image(),
                    boot.own().initrd(),
                    null,
                    boot.root(),
                    boot.rootType(),
                    boot.init(),
                    boot.args());
        }
        KernelEntry kernel = kernels.find(boot.kernel(), vm);
        return new ImageLinux(
                kernel.image(), null, kernel.modules(), boot.root(), boot.rootType(), boot.init(), boot.args());
    }

    /** Returns the settings of a root that is entered without a boot. */
    static ImageLinux withoutKernel(ImageBoot boot) {
        return new ImageLinux(null, null, null, boot.root(), boot.rootType(), boot.init(), "");
    }

    /** Whether the root is an overlay of layers. */
    public boolean layered() {
        return ImageBoot.LAYERS.equals(rootType);
    }
}
