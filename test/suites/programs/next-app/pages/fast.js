export { getServerSideProps, Table as default } from '../table'
