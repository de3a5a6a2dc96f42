package dev.stardust.vm.boot.initramfs;

/** The NFS modules that a guest loads at boot. */
public enum NfsRole {
    NONE(null),
    CLIENT("nfsv4"),
    SERVER("nfsd");

    final String module;

    NfsRole(String module) {
        this.module = module;
    }
}
