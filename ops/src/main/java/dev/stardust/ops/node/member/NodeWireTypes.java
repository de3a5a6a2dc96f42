package dev.stardust.ops.node.member;

import dev.stardust.chunk.ring.ChunkMessages;
import dev.stardust.cluster.event.EventReader;
import dev.stardust.cluster.event.EventWatch;
import dev.stardust.cluster.protocol.WireTypes;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.actor.PeerWire;
import dev.stardust.migration.actor.PostCopyReport;
import dev.stardust.migration.offline.OfflineMoves;
import dev.stardust.ops.host.load.LoadRecorder;
import dev.stardust.ops.host.load.MemoryQueries;
import dev.stardust.ops.host.store.StoreChecks;
import dev.stardust.ops.host.tier.TierQueries;
import dev.stardust.scheduler.actor.Scheduler;
import dev.stardust.scheduler.collect.HostCollection;
import dev.stardust.scheduler.move.AddExtraReplicas;
import dev.stardust.scheduler.move.Move;
import dev.stardust.scheduler.move.MoveOffline;
import dev.stardust.scheduler.request.RequestProgress;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.scheduler.restore.RestoreDeployment;
import dev.stardust.scheduler.rollout.Deploy;
import dev.stardust.scheduler.rollout.Promote;
import dev.stardust.scheduler.rollout.Remove;
import dev.stardust.scheduler.rollout.Resize;
import dev.stardust.scheduler.snapshot.SnapshotDeployment;
import dev.stardust.vm.host.BarrierRequest;
import dev.stardust.vm.host.ConsoleOutput;
import dev.stardust.vm.host.CopyResponse;
import dev.stardust.vm.host.DeviceReports;
import dev.stardust.vm.host.ExecOutput;
import dev.stardust.vm.host.GcRequest;
import dev.stardust.vm.host.GuestRequest;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.LogOutput;
import dev.stardust.vm.host.MemoryRequest;
import dev.stardust.vm.host.NetworkRequest;
import dev.stardust.vm.host.PortCheck;
import dev.stardust.vm.host.Reconfigure;
import dev.stardust.vm.host.ResetVm;
import dev.stardust.vm.host.SecretCheck;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.host.service.ProgressMeter;
import dev.stardust.vm.machine.dedup.FileSystemMeter;
import dev.stardust.vm.machine.dedup.HostUsage;

/**
 * Registers every actor message that is sent between nodes under a stable id. An id must never be reused for another
 * message.
 */
public final class NodeWireTypes {
    private NodeWireTypes() {}

    public static WireTypes all() {
        WireTypes types = new WireTypes();
        ChunkMessages.register(types);
        return types.register("host.start-vm", 1, HostActor.StartVm.class)
                .register("host.act", 1, HostActor.LifecycleRequest.class)
                .register("host.delete-volume", 1, HostActor.DeleteVolume.class)
                .register("host.volume-order", 1, VolumeRequest.class)
                .register("host.volume-done", 1, VolumeRequest.Done.class)
                .register("host.describe", 1, HostActor.Describe.class)
                .register("host.report", 1, HostActor.HostReport.class)
                .register("host.read-log", 1, GuestRequest.ReadLog.class)
                .register("host.log-part", 1, LogOutput.class)
                .register("host.at-console", 1, GuestRequest.ConsoleExchange.class)
                .register("host.console-part", 1, ConsoleOutput.class)
                .register("host.begin-in-guest", 1, GuestRequest.StartExec.class)
                .register("host.at-guest", 1, GuestRequest.ExecExchange.class)
                .register("host.guest-part", 1, ExecOutput.class)
                .register("host.begin-copy", 1, GuestRequest.StartCopy.class)
                .register("host.at-copy", 1, GuestRequest.CopyExchange.class)
                .register("host.copy-part", 1, CopyResponse.class)
                .register("host.look-at-devices", 1, GuestRequest.GetDevices.class)
                .register("host.network-request", 1, NetworkRequest.class)
                .register("host.network-response", 1, NetworkRequest.Response.class)
                .register("host.check-ports", 1, PortCheck.class)
                .register("host.busy-ports", 1, PortCheck.Busy.class)
                .register("host.check-secrets", 1, SecretCheck.class)
                .register("host.devices", 1, DeviceReports.class)
                .register("host.set-balloon", 1, HostActor.SetBalloon.class)
                .register("host.memory-request", 1, MemoryRequest.class)
                .register("host.memory-response", 1, MemoryRequest.Response.class)
                .register("host.gc-request", 1, GcRequest.class)
                .register("host.gc-response", 1, GcRequest.Response.class)
                .register("host.save-base", 1, HostActor.SaveBase.class)
                .register("host.base-saved", 1, VmSaver.Saved.class)
                .register("host.vm-reply", 1, VmReply.class)
                .register("host.run-as", 1, HostActor.RunAs.class)
                .register("host.reset", 1, ResetVm.class)
                .register("host.barrier", 1, BarrierRequest.class)
                .register("scheduler.snapshot-deployment", 1, SnapshotDeployment.class)
                .register("scheduler.restore-deployment", 1, RestoreDeployment.class)
                .register("host.reconfigure", 1, Reconfigure.class)
                .register("host.reconfigured", 1, Reconfigure.Result.class)
                .register("scheduler.deploy", 2, Deploy.class)
                .register("scheduler.promote", 1, Promote.class)
                .register("scheduler.move", 1, Move.class)
                .register("scheduler.resize", 1, Resize.class)
                .register("scheduler.remove", 1, Remove.class)
                .register("scheduler.decided", 1, SchedulerResponse.class)
                .register("scheduler.follow", 1, Scheduler.Follow.class)
                .register("scheduler.progress", 1, RequestProgress.class)
                .register("tiers.query", 1, TierQueries.Query.class)
                .register("tiers.response", 1, TierQueries.Response.class)
                .register("checks.query", 1, StoreChecks.Query.class)
                .register("checks.response", 1, StoreChecks.Response.class)
                .register("memory.query", 1, MemoryQueries.Query.class)
                .register("memory.page", 1, MemoryQueries.Page.class)
                .register("history.query", 1, LoadRecorder.Query.class)
                .register("history.points", 1, LoadRecorder.Points.class)
                .register("events.watch", 1, EventWatch.Await.class)
                .register("events.latest", 1, EventWatch.Latest.class)
                .register("events.read", 1, EventReader.Read.class)
                .register("events.page", 1, EventReader.Page.class)
                .register("usage.measure", 1, HostUsage.Measure.class)
                .register("usage.report", 1, HostUsage.Report.class)
                .register("progress.query", 1, ProgressMeter.Query.class)
                .register("progress.report", 1, ProgressMeter.Report.class)
                .register("file-systems.measure", 1, FileSystemMeter.Measure.class)
                .register("file-systems.report", 1, FileSystemMeter.Report.class)
                .register("collection.step", 1, HostCollection.Step.class)
                .register("collection.answer", 1, HostCollection.Response.class)
                .register("migration.migrate", 1, Migrations.Migrate.class)
                .register("migration.answer", 1, Migrations.Response.class)
                .register("migration.cancel", 1, Migrations.Cancel.class)
                .register("migration.get-progress", 1, Migrations.GetProgress.class)
                .register("migration.progress", 1, MigrationProgress.class)
                .register("migration.post-copy", 1, PostCopyReport.class)
                .register("migration.get-index", 1, Migrations.GetIndex.class)
                .register("migration.index-piece", 1, Migrations.IndexPiece.class)
                .register("scheduler.move-offline", 1, MoveOffline.class)
                .register("scheduler.add-extra-replicas", 1, AddExtraReplicas.class)
                .register("offline-move.begin", 1, OfflineMoves.Begin.class)
                .register("offline-move.receive", 1, OfflineMoves.Receive.class)
                .register("offline-move.accepted", 1, OfflineMoves.Accepted.class)
                .register("offline-move.measure", 1, OfflineMoves.Measure.class)
                .register("offline-move.sizes", 1, OfflineMoves.Sizes.class)
                .register("migration.peer", 1, PeerWire.class);
    }
}
