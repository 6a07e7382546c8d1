fn main() -> std::process::ExitCode {
    synod::Program::new().engine::<synod::ordering::Ordered<baton::Baton>>().run()
}
