package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;

/**
 * The rolling update settings of a deployment.
 *
 * @param maxUnavailable how many VMs are updated at a time
 * @param healthyS seconds that a VM must stay healthy to count as updated
 * @param deadlineS seconds within which a VM must become healthy
 * @param rollback whether all VMs are rolled back when one fails; otherwise the update halts
 * @param freshDisks whether a VM whose image changed boots the new image and loses its disk writes
 * @param drainS seconds for which a replica on the cluster network may finish its connections; null for the default
 * @param canary how many VMs of each entry are updated before the update is held; null if it is not held
 * @param surge how many extra replicas an entry has during its update, or null
 */
public record Update(
        int maxUnavailable,
        int healthyS,
        int deadlineS,
        boolean rollback,
        boolean freshDisks,
        @JsonInclude(JsonInclude.Include.NON_NULL) Integer drainS,
        @JsonInclude(JsonInclude.Include.NON_NULL) Integer canary,
        @JsonInclude(JsonInclude.Include.NON_NULL) Integer surge) {
    private static final int MAX_REPLICAS = 1_000;
    private static final int USUAL_DRAIN_S = 30;
    private static final int LONGEST_S = 3_600;
    private static final int USUALLY_HEALTHY_S = 10;
    private static final int USUAL_DEADLINE_S = 300;

    /** Creates settings with the default drain time. */
    public Update(int maxUnavailable, int healthyS, int deadlineS, boolean rollback, boolean freshDisks) {
        this(maxUnavailable, healthyS, deadlineS, rollback, freshDisks, null, null, null);
    }

    /** Returns these settings for an update that is not held. */
    public Update withoutCanary() {
        return new Update(maxUnavailable, healthyS, deadlineS, rollback, freshDisks, drainS, null, surge);
    }

    /** Returns {@link #drainS}, or its default. */
    public int drainLimitS() {
        return drainS == null ? USUAL_DRAIN_S : drainS;
    }

    /** Reads the {@code update} field, or returns null if it is absent. Errors are recorded in the reader. */
    static Update read(FieldReader file) {
        YamlNode node = file.map("update");
        if (node == null) {
            return null;
        }
        FieldReader in = new FieldReader(file.errors(), "update", node);
        int drainS = in.wholeNumber("drainS", USUAL_DRAIN_S, 0, LONGEST_S);
        Update update = new Update(
                in.wholeNumber("maxUnavailable", 1, 1, DeploymentSpec.MAX_VMS),
                in.wholeNumber("healthyS", USUALLY_HEALTHY_S, 0, LONGEST_S),
                in.wholeNumber("deadlineS", USUAL_DEADLINE_S, 1, LONGEST_S),
                in.flag("rollback", true),
                in.flag("freshDisks", false),
                in.has("drainS") ? drainS : null,
                replicas(in, "canary"),
                replicas(in, "surge"));
        in.finish();
        return update;
    }

    private static Integer replicas(FieldReader in, String field) {
        int number = in.wholeNumber(field, 0, 1, MAX_REPLICAS);
        return number == 0 ? null : Integer.valueOf(number);
    }
}
