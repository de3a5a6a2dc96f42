package dev.stardust.vm.spec;

/**
 * How the VMs of a deployment are changed: a few at a time, each watched.
 *
 * @param maxUnavailable how many at a time
 * @param healthyS how long each must have been well before it counts
 * @param deadlineS by when it must have begun to be
 * @param rollback whether all go back when one fails; else the rest stays as it was
 * @param freshDisks whether a VM whose image is another begins with that, and loses what it wrote to its disks
 */
public record Update(int maxUnavailable, int healthyS, int deadlineS, boolean rollback, boolean freshDisks) {
    private static final int LONGEST_S = 3_600;
    private static final int USUALLY_HEALTHY_S = 10;
    private static final int USUAL_DEADLINE_S = 300;

    /** That of a file, or null; what is wrong is noted in the reader. */
    static Update read(FieldReader file) {
        Node node = file.map("update");
        if (node == null) {
            return null;
        }
        FieldReader in = new FieldReader(file.errors(), "update", node);
        Update update = new Update(
                in.wholeNumber("maxUnavailable", 1, 1, DeploymentSpec.MAX_VMS),
                in.wholeNumber("healthyS", USUALLY_HEALTHY_S, 0, LONGEST_S),
                in.wholeNumber("deadlineS", USUAL_DEADLINE_S, 1, LONGEST_S),
                in.flag("rollback", true),
                in.flag("freshDisks", false));
        in.finish();
        return update;
    }
}
