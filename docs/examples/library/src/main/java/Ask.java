import java.nio.file.Path;
import shoal.library.Shoal;

public class Ask {
    public static void main(String[] args) {
        try (var model = args[0].contains("://") ? Shoal.connect(args[0]) : Shoal.open(Path.of(args[0]))) {
            System.out.println(model.chat(args[1]));
        }
    }
}
