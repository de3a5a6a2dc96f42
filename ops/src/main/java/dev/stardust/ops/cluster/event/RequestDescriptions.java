package dev.stardust.ops.cluster.event;

import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Distribution;
import dev.stardust.ops.resource.Encryption;
import dev.stardust.ops.resource.GuestGc;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Ingress;
import dev.stardust.ops.resource.Memories;
import dev.stardust.ops.resource.Moves;
import dev.stardust.ops.resource.Networks;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.SecureBoot;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import java.util.Map;

/** Describes API requests in plain words, such as "stop VM web", for the audit events in the event log. */
public final class RequestDescriptions {
    private static final Map<Operation<?, ?>, String> TEMPLATES = Map.ofEntries(
            Map.entry(Buckets.BACKUP, "back up the cluster to a bucket"),
            Map.entry(Buckets.REMOVE_BACKUP, "remove backup %s"),
            Map.entry(Buckets.SET_SCHEDULE, "set the backup schedule"),
            Map.entry(Buckets.REMOVE_SCHEDULE, "turn scheduled backups off"),
            Map.entry(Buckets.RESTORE, "restore a backup from a bucket, or preview the restore"),
            Map.entry(Buckets.DETACH, "detach a bucket"),
            Map.entry(Api.CANCEL_JOB, "cancel job %s"),
            Map.entry(Bundles.PACK, "pack a VM into a bundle"),
            Map.entry(Bundles.RUN, "run a VM from a bundle"),
            Map.entry(Bundles.IMPORT, "import a snapshot from a bundle"),
            Map.entry(Clusters.TOKEN, "create a join token"),
            Map.entry(Clusters.REQUIRE_HOST_KEYS, "require host keys"),
            Map.entry(Clusters.ROTATE, "rotate the root token or the certificate authority"),
            Map.entry(Tokens.CREATE, "create token %s"),
            Map.entry(Tokens.REVOKE, "revoke token %s"),
            Map.entry(Clusters.SECURE, "switch the cluster to TLS"),
            Map.entry(Clusters.RECOVER, "recover the cluster state, or preview the recovery"),
            Map.entry(Clusters.RESET_KEY, "reset the cluster key"),
            Map.entry(Encryption.ENCRYPT, "encrypt the cluster"),
            Map.entry(Encryption.EXPORT, "export the cluster key"),
            Map.entry(Encryption.ROTATE, "rotate the master keys"),
            Map.entry(Clusters.REJOIN, "rejoin the recovered cluster"),
            Map.entry(Deployments.DEPLOY, "deploy %s"),
            Map.entry(Deployments.APPLY, "deploy plan %s"),
            Map.entry(Deployments.SCALE, "scale deployment %s"),
            Map.entry(Deployments.ROLL_BACK, "roll deployment %s back"),
            Map.entry(Deployments.PROMOTE, "promote the held update of deployment %s"),
            Map.entry(Deployments.STOP, "stop deployment %s"),
            Map.entry(Deployments.START, "start deployment %s"),
            Map.entry(Secrets.SET, "set secret %s"),
            Map.entry(Secrets.REMOVE, "remove secret %s"),
            Map.entry(Encryption.IMPORT, "import the cluster key"),
            Map.entry(Deployments.QUOTA, "set or show the quota of deployment %s"),
            Map.entry(Deployments.REMOVE, "remove deployment %s"),
            Map.entry(DeploymentSnapshots.TAKE, "take a snapshot of deployment %s"),
            Map.entry(DeploymentSnapshots.REMOVE, "remove a snapshot of deployment %s"),
            Map.entry(DeploymentSnapshots.SCHEDULE, "schedule the snapshots of deployment %s"),
            Map.entry(DeploymentSnapshots.RESTORE, "restore deployment %s to a snapshot"),
            Map.entry(DeploymentSnapshots.CLONE, "clone deployment %s"),
            Map.entry(Distribution.DESCRIBE, "publish image %s"),
            Map.entry(Distribution.PULL, "pull a published image"),
            Map.entry(Images.TAG, "tag image %s"),
            Map.entry(Images.IMPORT, "import image %s"),
            Map.entry(Images.PULL, "pull image %s"),
            Map.entry(Images.PUSH, "push image %s"),
            Map.entry(Images.ARCHIVE, "save image %s to a file"),
            Map.entry(Images.REMOVE, "remove image %s"),
            Map.entry(Images.IMPORT_KERNEL, "import kernel %s"),
            Map.entry(Images.SET_DEFAULT_KERNEL, "make kernel %s the default"),
            Map.entry(Images.REMOVE_KERNEL, "remove kernel %s"),
            Map.entry(Images.SAVE_BASE, "save base %s"),
            Map.entry(Images.REMOVE_BASE, "remove base %s"),
            Map.entry(Ingress.ENABLE, "enable the ingress"),
            Map.entry(Ingress.DISABLE, "disable the ingress"),
            Map.entry(Ingress.ADD_CERTIFICATE, "add a certificate to the ingress"),
            Map.entry(Ingress.RENEW_CERTIFICATE, "renew certificate %s"),
            Map.entry(Ingress.REMOVE_CERTIFICATE, "remove certificate %s"),
            Map.entry(Networks.REMOVE, "remove network %s"),
            Map.entry(Nodes.INIT, "create a cluster"),
            Map.entry(Nodes.JOIN, "join a cluster"),
            Map.entry(Nodes.ADMIT, "admit a host"),
            Map.entry(Nodes.DRAIN, "drain host %s"),
            Map.entry(Nodes.READY, "cancel the drain of host %s"),
            Map.entry(Nodes.REMOVE, "remove host %s"),
            Map.entry(Nodes.LEAVE, "leave the cluster"),
            Map.entry(SecureBoot.TRUST, "trust a Secure Boot certificate"),
            Map.entry(SecureBoot.ADD_BUILD, "add a signed Stardust build"),
            Map.entry(SecureBoot.UNTRUST, "untrust certificate or build %s"),
            Map.entry(Snapshots.CLONE, "clone a VM or snapshot"),
            Map.entry(Snapshots.REMOVE, "remove snapshot %s"),
            Map.entry(Snapshots.TTL, "set the time to live of snapshot %s"),
            Map.entry(Snapshots.PROTECT, "protect snapshot %s"),
            Map.entry(Snapshots.UNPROTECT, "unprotect snapshot %s"),
            Map.entry(Tiers.PIN, "pin %s to L2"),
            Map.entry(Tiers.UNPIN, "unpin %s from L2"),
            Map.entry(Upkeep.REBALANCE, "rebalance the cluster"),
            Map.entry(Upkeep.PRUNE, "free unused chunks"),
            Map.entry(Nodes.SHUTDOWN, "prepare the host for a shutdown"),
            Map.entry(Upkeep.CHECK, "check the chunks"),
            Map.entry(Upkeep.SET, "change setting %s"),
            Map.entry(Upkeep.LABEL, "set or show the labels of host %s"),
            Map.entry(Volumes.CREATE, "create volume %s"),
            Map.entry(Volumes.REMOVE, "remove volume %s"),
            Map.entry(Volumes.SNAPSHOT, "take a snapshot of volume %s"),
            Map.entry(Volumes.EXPORT, "export volume %s"),
            Map.entry(Volumes.CLONE, "clone volume %s"),
            Map.entry(Volumes.IMPORT, "import volume %s"),
            Map.entry(Moves.VOLUME, "move volume %s"),
            Map.entry(Volumes.RESET, "reset volume %s"),
            Map.entry(Volumes.UPDATE, "update volume %s"),
            Map.entry(Volumes.RESIZE, "resize volume %s"));

    /** The requests whose name is that of a VM. */
    private static final Map<Operation<?, ?>, String> VM_TEMPLATES = Map.ofEntries(
            Map.entry(GuestGc.INIT, "prepare VM %s for garbage collection"),
            Map.entry(GuestGc.COLLECT, "collect garbage in VM %s"),
            Map.entry(Guests.BEGIN, "run a command in VM %s, or attach to it"),
            Map.entry(Guests.SIGNAL, "send a signal to VM %s"),
            Map.entry(Guests.COPY, "copy a file to or from VM %s"),
            Map.entry(Images.COMMIT, "create an image from VM %s"),
            Map.entry(Images.SET_KERNEL, "change the kernel of VM %s"),
            Map.entry(Memories.MARK, "mark a persistent region of VM %s"),
            Map.entry(Memories.UNMARK, "unmark a persistent region of VM %s"),
            Map.entry(Memories.COMPACT, "compact the persistent regions of VM %s"),
            Map.entry(Memories.SAVE, "save the persistent memory of VM %s"),
            Map.entry(Memories.CHECKPOINT, "create a memory checkpoint of VM %s"),
            Map.entry(Memories.REMOVE_CHECKPOINT, "remove a memory checkpoint of VM %s"),
            Map.entry(Memories.ROLL_BACK, "roll back the persistent memory of VM %s"),
            Map.entry(Resizes.UPDATE, "resize VM %s"),
            Map.entry(Resizes.ADD_DEVICE, "add a device to VM %s"),
            Map.entry(Resizes.REMOVE_DEVICE, "remove a device from VM %s"),
            Map.entry(SecureBoot.APPROVE, "approve the boot configuration of VM %s"),
            Map.entry(Snapshots.CREATE, "take a snapshot of VM %s"),
            Map.entry(Snapshots.RESTORE, "restore VM %s to a snapshot"),
            Map.entry(Snapshots.RESET, "reset VM %s"),
            Map.entry(Vms.RUN, "run VM %s"),
            Map.entry(Vms.REMOVE, "remove VM %s"),
            Map.entry(Vms.RELEASE, "release the command of VM %s"),
            Map.entry(Vms.START, "start VM %s"),
            Map.entry(Vms.STOP, "stop VM %s"),
            Map.entry(Vms.GRACEFUL_STOP, "stop VM %s"),
            Map.entry(Vms.SHUT_DOWN, "shut VM %s down"),
            Map.entry(Vms.PAUSE, "pause VM %s"),
            Map.entry(Vms.UNPAUSE, "unpause VM %s"),
            Map.entry(Vms.SLEEP, "put VM %s to sleep"),
            Map.entry(Vms.TTL, "set the time to live of VM %s"),
            Map.entry(Vms.WAKE, "wake VM %s"),
            Map.entry(Vms.POWER_BUTTON, "press the power button of VM %s"),
            Map.entry(Vms.BALLOON, "set the balloon of VM %s"),
            Map.entry(Vms.MIGRATE, "migrate VM %s"),
            Map.entry(Vms.CANCEL_MIGRATION, "cancel the migration of VM %s"));

    private RequestDescriptions() {}

    /**
     * Describes a request.
     *
     * @param name the name of the object that the request acts on, or empty
     */
    public static String of(Operation<?, ?> operation, String name) {
        String words = (isAboutVm(operation) ? VM_TEMPLATES : TEMPLATES)
                .getOrDefault(operation, operation.method() + " " + operation.path());
        return words.replace(" %s", name.isEmpty() ? "" : " " + name);
    }

    /** Whether the description of a request contains the name of its object. */
    public static boolean namesObject(Operation<?, ?> operation) {
        return TEMPLATES.getOrDefault(operation, "").contains("%s");
    }

    /** Whether the request's name is that of a VM, and not of an image, volume or host. */
    public static boolean isAboutVm(Operation<?, ?> operation) {
        return VM_TEMPLATES.containsKey(operation);
    }
}
